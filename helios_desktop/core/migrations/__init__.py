"""Upgrades of recorded data to the current format. They are applied on read, and never modify the file.

`state`, `samples` and `incidents` each end with an ordered list of `STEPS`, which `steps.apply_steps` selects by fold
version. To add a step, see "Changing a stored format" in docs/contributing/architecture.md.
"""
