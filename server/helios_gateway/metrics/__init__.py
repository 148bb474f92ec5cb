"""The gateway's own metrics, and its verdicts, for Prometheus."""
