"""The etcd plugin: live connections (`live/`), `rules/` and `advice/`.

The plugin imports `helios_desktop.core`, never the reverse. `plugin.py` is the only entry point.
"""
