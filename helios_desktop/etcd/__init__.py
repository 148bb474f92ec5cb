"""The etcd plugin: live connections (`live/`), `rules/` and `advice/`.

It builds on the core, which never imports it. `plugin.py` is its only entry point.
"""
