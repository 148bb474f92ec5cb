"""Everything that needs no screen.

The data flows from `sources/` through `cluster/` to `journal/`, `alerts/` and `export/`. `monitor/` drives that flow
for a live cluster, and `recordings/` for a file.
"""
