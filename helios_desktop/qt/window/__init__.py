"""The main window: its layout, header, side panel, subscription toggles and start page."""
