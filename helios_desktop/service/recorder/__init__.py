"""Headless recorder that monitors real clusters, stores their history and relays observations to clients."""
