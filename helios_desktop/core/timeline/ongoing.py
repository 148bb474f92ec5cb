"""Decide whether something happened during an incident."""

import math

from helios_desktop.core.model.incident import Incident
from helios_protocol.timestamps import EpochNs


def was_ongoing(incident: Incident, at_ns: EpochNs, *, is_open: bool) -> bool:
    """Return whether `at_ns` lies in the part of an incident that the monitor watched.

    That excludes the monitor's sleeps, and the wait before an incident is closed. It also excludes faults that were
    found only afterwards, such as a restart: their times are bounds, which can be hours apart.

    Args:
        incident: The incident, as last reported.
        at_ns: The time to test.
        is_open: Whether the monitor still follows the incident.
    """
    if any(since_ns < at_ns < until_ns for since_ns, until_ns in incident.sleeps_ns):
        return False

    periods = [(fault.since_ns, fault.until_ns) for fault in incident.faults if not fault.is_past]
    periods += [(outage.began_ns.latest, outage.ended_ns) for outage in incident.outages]
    last_ns = math.inf if is_open else incident.active_ns
    has_begun = any(since_ns <= at_ns for since_ns, _until_ns in periods)
    return has_begun and any(at_ns <= (until_ns or last_ns) for _since_ns, until_ns in periods)
