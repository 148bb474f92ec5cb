"""The `helios-desktop` command-line interface. The entry point is `main.py`."""
