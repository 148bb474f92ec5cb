"""The subscription toggles: which topics the servers send."""
