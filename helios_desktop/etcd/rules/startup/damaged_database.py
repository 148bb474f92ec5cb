"""The log of a member says that its database file is damaged, missing, or older than its last snapshot."""

from helios_desktop.etcd.rules.startup.start_failures import CHECK_DISK, REPLACE, cannot_run

RULE = cannot_run(
    "damaged_database",
    "Damaged database",
    "a damaged database",
    why="a member cannot start unless it can read the file with its keys and values",
    advice=(CHECK_DISK, *REPLACE),
    review=CHECK_DISK,
)
