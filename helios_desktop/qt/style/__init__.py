"""Colours, fonts, icons, the style sheet, and the sizes that several panels share."""
