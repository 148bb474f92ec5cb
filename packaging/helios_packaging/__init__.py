"""Build helpers that check system dependencies for `make` and generate files for the distribution packages."""
