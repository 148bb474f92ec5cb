"""Cluster state, health evaluation and incident detection.

This package performs no I/O and never reads the clock, so a replay produces the same results as the live run.

Start at `reducer.py`. An observation passes through `ingest/`, `health/`, `rules/` and `incidents/`, each of which
imports only the earlier stages. `history/` stores the results for the graphs and the timeline.
"""
