"""The pages of the side panel with the details of a node, an event or an incident."""
