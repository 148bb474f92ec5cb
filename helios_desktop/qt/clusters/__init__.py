"""Cluster switcher menu and the start page's list rows."""
