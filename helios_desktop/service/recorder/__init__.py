"""Watches and records real clusters, and passes their observations on to clients."""
