"""Bookmarks and notes, and opening and saving recordings and reports."""
