"""What the user has set: settings, saved clusters and their secrets, and how options are resolved to a cluster."""
