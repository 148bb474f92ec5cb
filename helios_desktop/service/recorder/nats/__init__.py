"""Coordination of multiple recorders through NATS JetStream."""
