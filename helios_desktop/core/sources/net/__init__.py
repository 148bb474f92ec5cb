"""Networking utilities shared by all sources: addresses, credentials, TLS, proxies, HTTP, failures and retries."""
