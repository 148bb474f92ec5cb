"""Incidents: how findings are grouped (`grouping.py`), their titles (`title.py`), and what to do (`advice.py`)."""
