"""Helios Desktop, a monitor for Raft clusters.

`core/` contains the monitoring logic. `qt/`, `cli/` and `api.py` are its front ends.
"""
