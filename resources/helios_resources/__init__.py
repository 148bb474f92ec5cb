"""Fonts, icons, templates and the example recording, as a package that `importlib.resources` can read."""
