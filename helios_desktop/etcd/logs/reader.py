"""Reads the observations that were made from logs: each is a line, with what the history concludes from it. Pure."""

from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.legacy_incident import upgraded_outages
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.report import (
    Capabilities,
    ListedMember,
    MemberReport,
    MemberStatus,
    ProvedCondition,
    Restart,
    Role,
    Sourced,
    with_status,
)
from helios_desktop.core.sources.reader import Reader, Reading
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import MAX_MEMBERS
from helios_protocol.timestamps import NS, EpochNs

NAME: Final = "etcd logs"
"""This is the name of the source. It is no scheme, so no address can have it."""
CAPABILITIES: Final = Capabilities(
    server="member",
    is_own_process=True,
    has_hindsight=True,
    has_connection=False,
    lists_servers=True,
    status_period_ns=10 * 365 * 86_400 * NS,  # a status is valid until the next one
    has_topics=False,
    reports_candidates=False,
    reports_latency=False,
    reports_replication=False,
)
_MAX_CONDITIONS: Final = 256
_LAST_NS: Final = 9 * 10**18


class State(Struct, frozen=True, gc=False, omit_defaults=True):
    """The state of a member from now on. Its role is unknown while it does not run."""

    role: Role = Role.UNKNOWN
    term: int | None = None
    leader: str | None = None
    version: str = ""


class Conclusion(Struct, frozen=True, gc=False, omit_defaults=True):
    """What has changed for the observer, which has the name of its member.

    Attributes:
        log_ends: Whether nothing is known about the member until its next state.
        begins: A condition that begins, or None.
        ends: Whether a condition ends. It has the same `number` as when it began.
        layout: The `LogFile.layout`, in the first conclusion only.
    """

    cluster_id: str = ""
    members: tuple[ListedMember, ...] = ()
    state: State | None = None
    log_ends: bool = False
    begins: ProvedCondition | None = None
    ends: bool = False
    number: int = 0
    layout: str = ""


class _ConcludedLine(Struct, gc=False):
    conclusion: Conclusion


class LogMemory(Struct, frozen=True, gc=False):
    """What is remembered about a member.

    Attributes:
        numbers: The `Conclusion.number` of each condition in the member's report.
        stopped_ns: When its process ended; None while it runs.
    """

    numbers: tuple[int, ...] = ()
    stopped_ns: EpochNs | None = None


_decode: Final = msgspec.json.Decoder(_ConcludedLine).decode


def _read(
    memory: LogMemory, report: MemberReport, observation: Observation, _others: Sequence[LogMemory]
) -> Reading[LogMemory]:
    if observation.kind is not Kind.LOG:
        return Reading(memory, report)
    try:
        conclusion = _decode(upgraded_outages(observation.text.encode(errors="replace"))).conclusion
    except DECODE_ERRORS:
        return Reading(memory, report, is_malformed=True)
    condition = conclusion.begins
    if condition is not None and not (_is_plausible(condition) and len(report.conditions) < _MAX_CONDITIONS):
        return Reading(memory, report, is_malformed=True)

    if report.node is None:
        report = replace(report, node=observation.observer, cluster_id=conclusion.cluster_id)
    if conclusion.members:
        report = replace(report, members=Sourced(conclusion.members, observation))
    is_status_withdrawn = conclusion.log_ends and report.status is not None
    if conclusion.log_ends:
        report = replace(report, status=None, statuses=(), role=None, term=None)
    if conclusion.state is not None:
        memory, report = _with_state(memory, report, conclusion.state, observation)

    if condition is not None or conclusion.ends:
        conditions = dict(zip(memory.numbers, report.conditions, strict=False))
        conditions.pop(conclusion.number, None)
        if condition is not None:
            conditions[conclusion.number] = condition
        memory = replace(memory, numbers=tuple(conditions))
        report = replace(report, conditions=tuple(conditions.values()))

    capabilities = replace(CAPABILITIES, layout=conclusion.layout) if conclusion.layout else None
    return Reading(memory, report, capabilities, is_status_withdrawn=is_status_withdrawn)


def _is_plausible(condition: ProvedCondition) -> bool:
    """Return whether the condition's times and texts can be shown. A recording can come from anyone."""
    times_ns = [condition.since_ns]
    if (outage := condition.outage) is not None:
        times_ns += (*outage.began_ns, outage.lasted_until_ns, outage.ended_ns)
    text = plain_numbers("".join((condition.text, condition.detail, *condition.nodes)))
    has_times = all(0 <= at_ns < _LAST_NS for at_ns in times_ns if at_ns is not None)
    return has_times and text.isprintable() and len(condition.nodes) <= MAX_MEMBERS


def _with_state(
    memory: LogMemory, report: MemberReport, state: State, observation: Observation
) -> tuple[LogMemory, MemberReport]:
    at_ns = observation.received_ns
    is_running = state.role is not Role.UNKNOWN
    if is_running and memory.stopped_ns is not None:
        report = replace(report, restart=Sourced(Restart(memory.stopped_ns), observation))
    has_leader = state.leader is not None if is_running else None
    status = MemberStatus(at_ns, at_ns, state.role, state.term, state.leader, has_leader, version=state.version)
    memory = replace(memory, stopped_ns=None if is_running else memory.stopped_ns or at_ns)
    return memory, with_status(report, status, observation)


READER: Final = Reader(LogMemory, CAPABILITIES, _read)
