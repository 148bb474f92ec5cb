"""Text formatting helpers shared by several widgets."""
