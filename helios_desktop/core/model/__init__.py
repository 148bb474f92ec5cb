"""Data types shared by all layers (observations, reports, events, health, incidents) and their formatting."""
