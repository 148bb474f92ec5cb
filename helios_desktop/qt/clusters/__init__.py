"""The open and the saved clusters, as Qt objects that widgets can follow."""
