"""Thresholds for replication lag and round-trip time."""

from typing import Final

HIGH_LAG: Final = 1_000
"""Minimum replication lag, in entries, that status summaries and incident advice treat as high.

The value is an arbitrary round number.
"""
IN_FLIGHT_LAG: Final = 10
"""Maximum lag, in entries, at which a member counts as caught up, since a few entries are always in flight."""
SLOW_MS: Final = 100.0
"""Threshold for a slow round trip: the Helios heartbeat interval. Slower round trips delay the next heartbeat."""
