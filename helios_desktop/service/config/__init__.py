"""Schema, loading and validation of the `helios-gateway` configuration."""
