"""Rules about disks, and the size of the database."""
