"""The log of a member says that it cannot read its write-ahead log (WAL), or the snapshot file that belongs to it."""

from helios_desktop.etcd.rules.startup.start_failures import CHECK_DISK, REPLACE, cannot_run

RULE = cannot_run(
    "damaged_wal",
    "Damaged WAL",
    "a damaged WAL",
    why="a member cannot start unless it can read the entries and votes on its disk",
    advice=(CHECK_DISK, *REPLACE),
    review=CHECK_DISK,
)
