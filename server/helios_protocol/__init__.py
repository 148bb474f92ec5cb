"""The messages of the Helios guide, for both ends of a connection."""
