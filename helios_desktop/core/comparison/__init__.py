"""Compare two time ranges: what changed since yesterday, since last week, or at a note."""
