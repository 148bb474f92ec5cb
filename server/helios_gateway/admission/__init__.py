"""Admission control: access rules, connection limits and per-client rate limits."""
