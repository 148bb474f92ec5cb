"""A deterministic simulation of Raft, with its network and faults. Pure."""
