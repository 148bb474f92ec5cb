"""Notes, and opening and saving recordings and reports."""
