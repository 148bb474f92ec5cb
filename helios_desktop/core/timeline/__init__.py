"""The one timeline, from which the window, reports and exports take their rows."""
