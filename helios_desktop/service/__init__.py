"""The `helios-gateway` service, which runs as a demo server or as a recorder."""
