"""The Connect dialog, its connection check, and the other ways to open a cluster."""
