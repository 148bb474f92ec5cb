"""The timeline of events and incidents, with its filter and its export dialog."""
