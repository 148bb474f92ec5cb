"""Rules about the links between members."""
