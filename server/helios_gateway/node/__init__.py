"""The parts of `NodeGateway`, which is a guest in the process of someone else's Raft node."""
