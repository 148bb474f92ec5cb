"""etcd-specific advice: etcdctl commands and links to the etcd documentation."""
