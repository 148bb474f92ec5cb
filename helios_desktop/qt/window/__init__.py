"""The main window: its layout, header, node cards, subscription toggles and start page."""
