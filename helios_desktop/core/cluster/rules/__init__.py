"""The rules that a Helios cluster can trigger: one file per rule, in a folder per subject. Plugins add their own.

`rule.py` says how a rule is declared, `context.py` what it can read, and `catalog.py` finds all of them. `adviser.py`
completes their advice for a kind of cluster. The other files here are helpers that several folders use.
"""
