"""Determine membership, leadership, reachability and write availability from all observers' reports.

Each of these is decided in exactly one module. Root cause diagnosis belongs in `rules/`.
"""
