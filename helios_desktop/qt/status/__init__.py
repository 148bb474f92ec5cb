"""Status widgets: the cluster health header and the node cards."""
