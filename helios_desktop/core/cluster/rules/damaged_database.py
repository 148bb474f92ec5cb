"""The log of a member says that its database file is damaged, missing, or older than its last snapshot."""

from helios_desktop.core.cluster.start_failures import ADD_AGAIN, BACK_UP, CHECK_DISK, REMOVE, cannot_run

RULE = cannot_run(
    "damaged_database",
    "Damaged database",
    "a damaged database",
    why="{who} cannot read the file with {its} keys and values",
    advice=(BACK_UP, REMOVE, *ADD_AGAIN, CHECK_DISK),
    review=CHECK_DISK,
)
