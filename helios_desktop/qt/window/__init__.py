"""Main window, including its layout, banner, side panel and start page."""
