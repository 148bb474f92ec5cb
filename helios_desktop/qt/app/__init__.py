"""The running program: its start, its windows, and the single instance."""
