"""GUI-independent graph models shared by the app and the HTML report: lines, units, axes and displayed values."""
