"""Rules about TLS certificates."""
