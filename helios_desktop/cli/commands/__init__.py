"""One file per command. `cli/main.py` imports only the command that is run."""
