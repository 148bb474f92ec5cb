"""Connect dialog, connection check and the controller that opens clusters."""
