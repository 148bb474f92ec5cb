"""Incidents: how findings are grouped (`grouping.py`), their texts (`description.py`), and what to do (`advice.py`)."""
