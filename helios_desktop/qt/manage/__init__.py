"""The dialog for settings."""
