"""Diagnostic rules that need etcd-specific data, grouped by subject like the core rules.

A module with the same name as a core rule extends that rule and replaces it in `RULES`. The extended condition is only
evaluated for etcd clusters.
"""
