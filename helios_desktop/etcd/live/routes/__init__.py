"""How the bytes get to an etcd member: directly, or through SSH."""
