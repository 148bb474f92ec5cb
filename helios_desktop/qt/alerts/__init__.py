"""Desktop alerts: notifications and the tray icon."""
