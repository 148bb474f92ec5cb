"""etcd's log files as a source: `parse/` → `timeline/` → `findings/`, in the order of `analysis.py`."""
