"""Graphs panel: time-series plots of latency and other metrics, with lanes for node roles and faults."""
