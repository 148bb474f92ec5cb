"""Finds faults and outages in the timelines."""
