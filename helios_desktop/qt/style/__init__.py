"""Colours, sizes, icons and the style sheet. No other folder defines any."""
