"""The menu of the open clusters, and the rows of the saved clusters on the start page."""
