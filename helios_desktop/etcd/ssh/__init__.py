"""Runs the user's own `ssh`: one login per machine, and streams and commands over it. Start reading at `machine.py`."""
