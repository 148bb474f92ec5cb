"""Answers from the reports of all observers: who is a member, who leads, who takes part, and whether writes work.

Each question has one file, which is the only place that decides it. Causes belong in `rules/`.
"""
