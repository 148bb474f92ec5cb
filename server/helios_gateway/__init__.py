"""Gateway server that exposes simulated or real clusters through the Helios WebSocket and REST protocol."""
