"""The program `helios-gateway`: the demo server and the recorder."""
