"""Serves a simulated cluster in the messages of the guide."""
