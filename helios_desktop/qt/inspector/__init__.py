"""Side panel pages for node, event and incident details."""
