"""WebSocket endpoint and message fan-out to clients."""
