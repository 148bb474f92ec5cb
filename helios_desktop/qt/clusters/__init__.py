"""Cluster switcher menu, the *All clusters* page and the offer to open a recorder's clusters."""
