"""Plain values that all layers share: observations, reports, events, health and incidents, and their formatting."""
