"""The rules that find causes: one file per rule, in a folder per subject.

`rule.py` says how a rule is declared, `facts.py` what it can read, and `catalog.py` finds all of them. The other files
here are helpers that several folders use.
"""
