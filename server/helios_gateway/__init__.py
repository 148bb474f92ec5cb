"""The gateway: serves the guide's WebSocket and REST, for a simulated cluster or as the recorder of real ones."""
