"""The WebSocket route, and the fan-out of each message to all clients."""
