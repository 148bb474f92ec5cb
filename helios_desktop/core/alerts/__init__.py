"""Alerts: which conditions are worth one (`conditions.py`), and their delivery (`notifier.py`, `channels.py`)."""
