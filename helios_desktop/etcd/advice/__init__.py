"""What etcd adds to the advice of all rules: etcdctl, its instructions, and the logins that SSH has proved."""
