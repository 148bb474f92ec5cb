"""Helios wire protocol types and codecs, shared by the client and the gateway."""
