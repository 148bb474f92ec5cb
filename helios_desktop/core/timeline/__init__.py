"""GUI-independent event timeline, shared by the app, reports and exports."""
