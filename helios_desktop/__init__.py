"""Helios Desktop: a monitor for Raft clusters. `core/` knows the cluster; `qt/`, `cli/` and `api.py` show it."""
