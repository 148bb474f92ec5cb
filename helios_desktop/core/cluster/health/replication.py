"""The thresholds for the lag and the round trip of a member."""

from typing import Final

HIGH_LAG: Final = 1_000
"""A lag of fewer entries is not worth mentioning. We chose a round number."""
IN_FLIGHT_LAG: Final = 10
"""A member that is only this many entries behind has caught up.

We chose it because a few entries are always in flight.
"""
SLOW_MS: Final = 100.0
"""A Helios leader sends a heartbeat this often. A round trip that takes longer delays the next heartbeat."""
