"""Migrations that upgrade recorded data to the current format on read, without modifying the file.

`state`, `samples` and `incidents` each end with an ordered list of `STEPS`, which `steps.apply_steps` selects by
`FOLD_VERSION`. To add a step, see "Changing a stored format" in docs/contributing/architecture.md.
"""
