"""Main window: the layout of its panels, the banner, appearance and refresh throttling."""
