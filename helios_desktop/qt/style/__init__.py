"""Colours, fonts, icons, style sheet and shared dimensions."""
