"""The past in memory, for graphs and timeline: series of values, periods of roles, and the latest events."""
