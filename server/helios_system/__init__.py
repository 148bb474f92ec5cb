"""Tasks, file ownership and differences between systems, for the gateway and the app."""
