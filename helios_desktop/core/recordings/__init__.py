"""What can be done with a recording: open, look back, cut, fetch, and import logs. `journal/` has the file."""
