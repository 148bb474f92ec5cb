"""When events form a series. The rules and the sources that prove their own conditions must agree on that."""

from typing import Final

from helios_protocol.timestamps import NS

PLANNED_NS: Final = 60 * NS
"""In maintenance, a member is started within this time."""
RESTART_PAUSE_NS: Final = 120 * NS
"""Two restarts of one series are at most this far apart. A member that runs for longer is in no crash loop."""
CHANGE_PAUSE_NS: Final = 20 * NS
"""Changes of the member list that follow each other within this time belong together."""
CRASH_LOOP_NS: Final = 300 * NS
CRASH_LOOP_RESTARTS: Final = 3
"""This many restarts of a member within `CRASH_LOOP_NS` are a crash loop.

We chose it because maintenance needs fewer.
"""
FLAPPING_NS: Final = 60 * NS
FLAPPING_ELECTIONS: Final = 3
EXPIRES_DAYS: Final = 30
"""A certificate that expires sooner is worth a note. We chose it to leave time to plan a renewal."""
