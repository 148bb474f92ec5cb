"""Timeline panel: the list of events and incidents, with filtering and export."""
