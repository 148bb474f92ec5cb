"""Alerts on the desktop: notifications and the tray icon."""
