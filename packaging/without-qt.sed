# Removes the packages of the window from a lock, each with the lines of its hashes.
/^dbus-fast==/,/[^\\]$/d
/^pyqtgraph==/,/[^\\]$/d
/^pyside6-essentials==/,/[^\\]$/d
/^qasync==/,/[^\\]$/d
/^shiboken6==/,/[^\\]$/d
