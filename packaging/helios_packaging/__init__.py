"""What `make` and the packages need to set up a machine, and to describe the program to it."""
