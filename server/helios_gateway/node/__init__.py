"""Internals of `NodeGateway`, which runs embedded in the process of a third-party Raft node."""
