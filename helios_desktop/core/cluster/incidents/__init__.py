"""Incidents: how findings are grouped (`grouping.py`), how one is told (`story.py`), and what to do (`advice.py`)."""
