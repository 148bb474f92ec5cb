"""Rules about data that was lost, or differs between members."""
