"""GUI-independent core of the application.

Data flows from `sources/` through `cluster/` to `journal/`, `alerts/` and `export/`. `monitor/` drives this pipeline
for live clusters, and `recordings/` for recorded ones.
"""
