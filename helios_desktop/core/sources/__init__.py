"""Where observations come from: one folder per source, and `net/` and `ssh/`, which they share.

`source.py` says what a source provides, and `registry.py` lists all sources.
"""
