"""Prometheus metrics for the gateway itself and for cluster health."""
