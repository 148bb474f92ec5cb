"""Rules about why a member does not start."""
