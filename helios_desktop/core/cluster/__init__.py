"""What is known about one cluster. Pure: no clock, loop or socket, so a replay equals the live run.

Start at `reducer.py`. An observation goes through `ingest/`, `health/`, `rules/` and `incidents/`, and each of these
imports only the earlier ones. `history/` keeps the results for graphs and timeline.
"""
