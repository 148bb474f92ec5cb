"""The status panels: a card for each node."""
