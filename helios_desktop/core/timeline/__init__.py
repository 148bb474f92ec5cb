"""The one timeline, from which the window, the terminal view, reports and exports take their rows."""
