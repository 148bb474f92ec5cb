"""Alert detection (`conditions.py`) and delivery (`notifier.py`, `channels.py`)."""
