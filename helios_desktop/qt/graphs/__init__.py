"""The panel of graphs: latency, commits and the lanes of leader, faults and members."""
