"""Open, replay, trim and fetch recordings. The file format is in `journal/`."""
