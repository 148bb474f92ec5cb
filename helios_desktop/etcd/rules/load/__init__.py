"""Rules about slow requests, and clients that ask for too much."""
