"""Lets several recorders work together through NATS JetStream."""
