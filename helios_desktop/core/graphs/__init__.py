"""The model of the graphs, which the window and the report draw: their lines, units, axes and readings."""
