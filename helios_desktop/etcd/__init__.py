"""All that is etcd's: its `live/` members, their `logs/`, `ssh/` to reach them, its `rules/` and `advice/`.

It builds on the core, which never imports it. `plugin.py` is all that the rest of the program gets.
"""
