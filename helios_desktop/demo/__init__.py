"""In-process gateway and simulated cluster for `--demo`."""
