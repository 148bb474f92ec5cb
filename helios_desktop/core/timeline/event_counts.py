"""Count the elections, outages and other notable events in a time range."""

from typing import Final

from helios_desktop.core.diagnosis.rules.process import stopped
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.core.timeline.timeline import Timeline
from helios_protocol.timestamps import EpochNs

_WIN_TYPES: Final = frozenset({"state_change", "leader_change"})


def count_events(timeline: Timeline, since_ns: EpochNs, until_ns: EpochNs) -> dict[str, int]:
    """Return the number of events from `since_ns` to before `until_ns`, by their label."""
    rows = [row for row in (*timeline.all_elections(), *timeline.periods()) if since_ns <= row.at_ns < until_ns]
    errors = timeline.counts(EventFilter(since_ns=since_ns, until_ns=until_ns), {RowKind.ERRORS})
    # A quick restart shows only in the uptime, and a server without one shows only the time that it was down.
    restarts = timeline.counts(EventFilter(types=frozenset({"node_restarted"}), since_ns=since_ns, until_ns=until_ns))
    stops = [row for row in rows if row.fault and row.fault.cause == stopped.RULE.name and row.end_ns]
    return {
        "Elections": sum(row.kind is RowKind.ELECTIONS and row.type in _WIN_TYPES for row in rows),
        "Outages": sum(row.outage is not None and row.outage.is_harmful for row in rows),
        "Errors": errors.total(),
        "Restarts": max(restarts.total(), len(stops)),
        "Latency spikes": sum(row.spike is not None for row in rows),
    }
