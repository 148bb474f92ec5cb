"""The model of the graphs, which window, terminal and report draw: their lines, units, axes and readings."""
