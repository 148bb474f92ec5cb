"""Formatting of numbers, times, names and sentences."""
