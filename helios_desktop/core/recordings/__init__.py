"""What can be done with a recording: open, replay, cut, fetch, and import logs. The file itself is in `journal/`."""
