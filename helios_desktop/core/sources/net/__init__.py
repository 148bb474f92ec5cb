"""What each network client needs: addresses, credentials, TLS, proxies, HTTP, failures and retries."""
