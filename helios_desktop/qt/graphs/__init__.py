"""The panel of graphs: latency, commits and the lanes of the members."""
