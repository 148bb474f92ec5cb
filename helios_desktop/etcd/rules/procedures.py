"""Links to etcd's maintenance documentation.

Advice only suggests read-only commands, so it links to these pages for steps that modify the cluster.
"""

from typing import Final

_GUIDE: Final = "https://etcd.io/docs/v3.5/op-guide"

BACK_UP: Final = f"{_GUIDE}/recovery/#snapshotting-the-keyspace"
COMPACT: Final = f"{_GUIDE}/maintenance/"
FREE_SPACE: Final = f"{_GUIDE}/maintenance/#space-quota"
REPAIR_DATA: Final = f"{_GUIDE}/data_corruption/"
CHANGE_MEMBERS: Final = f"{_GUIDE}/runtime-configuration/"
REPLACE_MEMBER: Final = f"{CHANGE_MEMBERS}#replace-a-failed-machine"
MOVE_LEADER: Final = "https://github.com/etcd-io/etcd/tree/release-3.5/etcdctl#move-leader-hexadecimal-transferee-id"
