"""The start page, with its saved clusters and recent recordings."""
