"""The main window: its layout, header, node tiles, subscription toggles and start page."""
