"""Determine whether an unreachable member's process appears to have exited."""

from enum import Enum, auto
from typing import Final

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.model.fault import KEEP_FIRING_NS
from helios_desktop.core.model.health import MemberHealth, Reachability
from helios_desktop.core.model.observation import RECEIVING, Cause, Phase
from helios_protocol.timestamps import NS

SETTLED_NS: Final = 7 * NS
"""Grace period for a change in a member's state, such as a stop, to show up in its reports.

After this time, a report is considered missing rather than late. Chosen to cover several polling intervals.
"""
_SILENT: Final = frozenset({Cause.NO_RESPONSE, Cause.SILENT, Cause.TIMEOUT})


class ExitSign(Enum):
    """Evidence that a member's process is not running."""

    REPORTED = auto()  # its gateway says so
    REFUSED = auto()  # its server closed or refuses the connection
    NO_STATUS = auto()  # its gateway responds, but has no status for it


def find_exit_sign(evidence: Evidence, member: MemberHealth) -> ExitSign | None:
    """Return the evidence that a member is down rather than just unreachable, or None."""
    observer = evidence.observers.get(member.id)
    if observer is None or member.reachability is not Reachability.UNREACHABLE or evidence.duplicates:
        return None
    if member.silence and not observer.capabilities.is_own_process:
        return None  # it may be just the gateway that is down

    if observer.report.stopped is not None:
        return ExitSign.REPORTED
    if is_closed(observer) or _is_retrying(evidence, member.id, observer):
        return ExitSign.REFUSED
    return ExitSign.NO_STATUS if _has_no_status(observer) else None


def is_closed(observer: ObserverState) -> bool:
    """Return whether the server closed or refused the connection, which suggests that its process has exited."""
    has_closed = observer.connection.phase not in RECEIVING and observer.connection.cause is Cause.SERVER_CLOSED
    return has_closed or observer.is_refused


def _is_retrying(evidence: Evidence, node: str, observer: ObserverState) -> bool:
    """Return whether the monitor is reconnecting to a member that it recently found to be stopped.

    The member still counts as stopped until the attempt finishes.
    """
    connection = observer.connection
    is_connecting = connection.phase not in {*RECEIVING, Phase.BACKOFF} and connection.cause not in _SILENT
    stops = (span for span in evidence.state.recent_findings if (span.cause, span.node) == ("stopped", node))
    was_stopped = any(not span.is_past and evidence.now_ns - span.last_ns <= KEEP_FIRING_NS for span in stops)
    return is_connecting and was_stopped


def _has_no_status(observer: ObserverState) -> bool:
    is_separate = observer.connection.phase in RECEIVING and not observer.capabilities.is_own_process
    return is_separate and (observer.traffic.last_ns or 0) - observer.report.reported_ns > SETTLED_NS
