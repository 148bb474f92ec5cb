"""What uptimes prove afterwards: while too many voters were down at once, there was an outage.

That can prove an outage that was only a guess, move its start, or add one that the monitor did not see at all.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.health.evidence import Evidence
from helios_desktop.core.cluster.health.lateness import has_slept
from helios_desktop.core.cluster.health.signs import (
    JITTER_NS,
)
from helios_desktop.core.cluster.health.write_history import has_missed_writes
from helios_desktop.core.cluster.health.writes import KEPT_RISES
from helios_desktop.core.cluster.state import MemberChange, ObserverState
from helios_desktop.core.model.incident import Certainty, Outage
from helios_protocol.timestamps import NS, EpochNs

STARTUP_NS: Final = 15 * NS
"""A new process opens its data and takes part in an election within this time. Our choice."""
_RECONNECT_NS: Final = STARTUP_NS + 30 * NS  # the monitor waits at most 30 s between attempts


class _Downtime(NamedTuple):
    """A time without a voter, or without a quorum. It began at some time from `earliest_ns` to `since_ns`."""

    earliest_ns: EpochNs
    since_ns: EpochNs
    until_ns: EpochNs


def with_restart_proofs(evidence: Evidence, outages: tuple[Outage, ...]) -> tuple[Outage, ...]:
    """Return `outages`, none of which may be open, with what the recent restarts prove."""
    down = _without_quorum(evidence, _downtimes(evidence, outages))
    if down is None or _may_have_written(evidence, down):
        return outages
    # The candidate is the last outage that overlaps the downtime, or else the first one after it.
    place = sum(outage.began_ns[0] < down.until_ns for outage in outages)
    if place and (outages[place - 1].ended_ns or 0) >= down.since_ns:
        place -= 1
    earlier = outages[:place]
    later = outages[place:]
    # What was seen at that time, or while the processes were starting, is the same outage.
    if later and later[0].began_ns[0] <= down.until_ns + STARTUP_NS:
        return (*earlier, _proved(later[0], down, evidence).after(earlier), *later[1:])
    ended_ns = later[0].began_ns[0] if later else None
    unseen = Outage((down.earliest_ns, down.since_ns), down.until_ns, ended_ns)
    return (*earlier, unseen.after(earlier), *later)


def _downtimes(evidence: Evidence, outages: Sequence[Outage]) -> list[_Downtime]:
    """Return the last downtime of each voter that has one. A voter that was seen unable to write counts as down."""
    found: dict[str, _Downtime] = {}
    for change in evidence.state.changes:
        is_restart_of_voter = change.kind == "restarted" and change.node in evidence.voters
        if is_restart_of_voter and (down := _before_restart(evidence, change)):
            found[change.node] = down
    if outages and outages[-1].certainty is Certainty.LOCAL:
        blocked = _Downtime(*outages[-1].began_ns, outages[-1].lasted_until_ns)
        found |= {node: blocked for node in evidence.voters if evidence.is_running(node, blocked.since_ns)}
    return list(found.values())


def _before_restart(evidence: Evidence, restart: MemberChange) -> _Downtime | None:
    """Return the time from a member's last report until its new process began; None if it may have run meanwhile."""
    state = evidence.state
    observer = evidence.observers.get(restart.node)
    if observer is None or observer.report.started_ns is None:
        return None
    started_ns = observer.report.started_ns.value
    until_ns = started_ns - NS  # an uptime has whole seconds
    if has_slept(state, restart.after_ns):
        # It is only known to have been down while an outage was seen.
        seen = next(reversed(state.outages), None)
        if seen is None or seen.lasted_until_ns <= restart.after_ns:
            return None
        return _Downtime(*seen.began_ns, min(seen.lasted_until_ns, until_ns))
    margin_ns = evidence.capabilities.status_period_ns + JITTER_NS
    down = _Downtime(restart.after_ns - margin_ns, restart.after_ns + margin_ns, until_ns)
    return down if _has_start_ended_silence(evidence, observer, down.since_ns, started_ns) else None


def _has_start_ended_silence(evidence: Evidence, observer: ObserverState, silent_ns: int, started_ns: int) -> bool:
    """If it has not, the silence had another cause, such as the monitor's own network or login."""
    is_back_in_time = (observer.connection.opened_ns or 0) - started_ns <= _RECONNECT_NS
    blind = (span for span in evidence.state.blind_spans[-20:] if span.since_ns <= silent_ns and not span.is_refused)
    return is_back_in_time and all(span.until_ns and span.until_ns - started_ns <= STARTUP_NS for span in blind)


def _without_quorum(evidence: Evidence, downtimes: Sequence[_Downtime]) -> _Downtime | None:
    """Return the last time that is in too many of these downtimes for a quorum; None if there is none."""
    for until_ns in sorted((down.until_ns for down in downtimes), reverse=True):
        overlapping = sorted(down for down in downtimes if down.since_ns < until_ns <= down.until_ns)
        for count, down in enumerate(overlapping, 1):
            if evidence.lacks_quorum_without(count):
                return down._replace(until_ns=until_ns)
    return None


def _may_have_written(evidence: Evidence, down: _Downtime) -> bool:
    """A member outlives its last report if only its gateway was down at first."""
    rises = evidence.state.writes.rises
    has_written = any(down.since_ns < rise.after_ns and rise.at_ns < down.until_ns for rise in rises)
    is_forgotten = len(rises) == KEPT_RISES and rises[0].at_ns >= down.until_ns
    return has_written or is_forgotten


def _proved(seen: Outage, down: _Downtime, evidence: Evidence) -> Outage:
    """Return an outage that was seen, with what a time without a quorum adds to it."""
    earliest_ns, since_ns = seen.began_ns
    was_down_earlier = down.since_ns < since_ns
    is_known_already = seen.is_proved and seen.shortest_ns and not was_down_earlier
    outlasts_proof = not seen.is_proved and seen.lasted_until_ns > down.until_ns + STARTUP_NS
    if is_known_already or outlasts_proof:
        return seen
    # What was seen after the restarts counts too, unless the others can have written meanwhile.
    was_quiet = seen.certainty is Certainty.LOCAL and not has_missed_writes(evidence.state.writes, since_ns)
    is_length_known = seen.shortest_ns and (seen.is_proved or was_quiet)
    until_ns = max(seen.lasted_until_ns, down.until_ns) if is_length_known else down.until_ns
    proved = replace(seen, certainty=Certainty.PROVED, lasted_until_ns=until_ns)
    if not was_down_earlier:
        return proved
    if down.since_ns < earliest_ns:
        earliest_ns = down.earliest_ns
    return replace(proved, began_ns=(earliest_ns, down.since_ns), is_begin_seen=True)
