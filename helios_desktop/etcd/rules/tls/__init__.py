"""Rules about certificates and handshakes."""
