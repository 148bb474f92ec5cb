"""Where observations come from: `helios/`, and `net/`, which it shares with the sources of plugins.

`source.py` says what a source provides, and `registry.py` lists all sources.
"""
