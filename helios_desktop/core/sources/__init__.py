"""Protocol clients ("sources") that connect to a cluster and produce observations.

`helios/` is the built-in source, and `net/` contains the networking code shared with plugins. `source.py` defines the
source interface, and `registry.py` lists the available sources.
"""
