"""Watches live clusters: runs their sessions, feeds the fold and the journal, and tests connections."""
