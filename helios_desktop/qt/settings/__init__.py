"""Settings dialog and its controller."""
