"""The command line: `main.py`, and the options, output and live cluster that several commands share."""
