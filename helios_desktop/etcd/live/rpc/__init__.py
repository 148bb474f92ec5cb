"""The gRPC calls to one etcd member. `calls.py` lists all that this program can make."""
