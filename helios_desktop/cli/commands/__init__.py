"""Subcommands of `helios-desktop`, one per module, imported lazily by `cli/main.py`."""
