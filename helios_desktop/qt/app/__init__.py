"""GUI application lifecycle: startup, shutdown, session restore and single-instance handling."""
