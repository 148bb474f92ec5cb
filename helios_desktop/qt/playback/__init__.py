"""Controllers and dialogs for recordings, incident reports and notes."""
