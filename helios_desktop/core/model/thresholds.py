"""Shared thresholds for crash loops, flapping, planned maintenance and certificate expiry."""

from typing import Final

from helios_protocol.timestamps import NS

PLANNED_NS: Final = 60 * NS
"""Grace period for a newly added member to start. Until it ends, the member's absence counts as planned maintenance."""
RESTART_PAUSE_NS: Final = 120 * NS
"""Maximum interval between two restarts of the same crash loop."""
CHANGE_PAUSE_NS: Final = 20 * NS
"""Maximum interval between two membership changes that are reported as one incident."""
CRASH_LOOP_NS: Final = 300 * NS
CRASH_LOOP_RESTARTS: Final = 3
"""Number of restarts within the detection window (`CRASH_LOOP_NS`) that counts as a crash loop.

Routine maintenance restarts a member fewer times than this.
"""
FLAPPING_NS: Final = 60 * NS
FLAPPING_ELECTIONS: Final = 3
EXPIRES_DAYS: Final = 30
"""Days before certificate expiry at which a notice is raised. Chosen to leave time to plan a renewal."""
