"""The first stages of the fold, which look at one observer: limits, gaps, inferred events and duplicates."""
