"""Gateway backend that serves a simulated Raft cluster over the Helios protocol."""
