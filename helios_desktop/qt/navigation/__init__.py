"""The displayed cluster, page and time, which all panels share."""
