"""Step-by-step connection tests for `check` and the Connect dialog."""
