# Remove the GUI packages and their hash lines from a lock file.
/^dbus-fast==/,/[^\\]$/d
/^pyqtgraph==/,/[^\\]$/d
/^pyside6-essentials==/,/[^\\]$/d
/^qasync==/,/[^\\]$/d
/^shiboken6==/,/[^\\]$/d
