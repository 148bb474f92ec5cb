"""Minimal gRPC client for etcd. `calls.py` lists every call that the application can make."""
