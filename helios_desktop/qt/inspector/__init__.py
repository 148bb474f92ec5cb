"""The side panel with the details of a node, an event or an incident."""
