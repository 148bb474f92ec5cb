"""Deterministic Raft simulation with a network model and fault injection. Performs no I/O."""
