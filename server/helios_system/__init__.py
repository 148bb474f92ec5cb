"""System utilities shared by the gateway and the app: asyncio tasks, file ownership and platform differences."""
