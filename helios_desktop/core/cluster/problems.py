"""Problems of members that take part in the cluster, but need attention. Their own reports show them.

Each is a reason for the health of the cluster while it lasts, and an incident with the same cause.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from helios_desktop.core.cluster.data_comparison import confirmed_difference
from helios_desktop.core.cluster.state import ClusterState, NodeReport, ObserverState, Role, observers_by_node
from helios_desktop.core.model.event import Incident, IncidentCause
from helios_desktop.core.model.formatting import age_text, latency_text, size_text, two_digits, with_unit
from helios_desktop.core.model.messages import DiskWrites
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS, format_timestamp

STORAGE_VALID_NS: Final = 15 * NS
"""How long a report about the disk is evidence for the present. The next one comes after ten seconds at the latest."""
DEFRAGMENTING_VALID_NS: Final = 7 * NS
"""How long a report of a defragmentation is valid. The member is polled every four seconds meanwhile."""
MIN_SLOW_WRITES: Final = 3
"""The number of recent slow writes that means a slow disk. A single one can also come from a frozen process."""
NEARLY_FULL: Final = 0.8
"""A database that has reached this share of its quota is nearly full."""
_ENOUGH_SPACE: Final = 0.75
"""Below this share, the problem is resolved."""
_FRESH_REPORT_NS: Final = 2 * NS
"""An older report does not show that a database has become nearly full: it may have been defragmented since."""
MIN_GROWTH_NS: Final = 300 * NS
"""A forecast needs to know the growth for at least this time."""
_MAX_FORECAST_NS: Final = 60 * 86_400 * NS
_DAY_NS: Final = 86_400 * NS
EXPIRES_DAYS: Final = 30
"""A certificate that expires in fewer days is a problem."""
IN_FLIGHT_LAG: Final = 10
"""A member that is only this many entries behind has caught up: they are being sent."""
CAUGHT_UP_NS: Final = 60 * NS
"""Many tools promote a learner by themselves. The promotion is only suggested after this time."""


class Problem(Struct, frozen=True, gc=False, kw_only=True):
    """Something that needs attention.

    node:        the member, "" for the cluster
    headline:    a short text that stays the same as long as the problem lasts
    word:        a label of a few words, without the name of the member
    text:        a sentence with what was measured
    consequence: a sentence about writes, if they are affected
    detail:      what was measured, for the incident: `p99 WAL fsync 480 ms`
    value:       the number in it, if it has one
    since_ns:    when it began, or the time of the last report before that
    is_critical: writes are refused, or data may be lost
    is_minor:    the cluster is healthy nevertheless
    """

    cause: IncidentCause
    headline: str
    word: str
    text: str
    evidence: Observation
    since_ns: int
    node: str = ""
    consequence: str = ""
    detail: str = ""
    value: float | None = None
    is_critical: bool = False
    is_minor: bool = False

    def is_of(self, incident: Incident) -> bool:
        """Return whether this is the incident of the problem."""
        return (self.cause, self.node) == (incident.cause, incident.node)


Observers = Mapping[str, ObserverState]
"""The observer of each member that the monitor connects to."""


def find_problems(state: ClusterState, now_ns: int) -> tuple[Problem, ...]:
    """Return the present problems, most important first."""
    if not any(observer.is_member for observer in state.observers.values()):
        return ()  # a gateway beside the member reports none of this
    observers = observers_by_node(state.observers.values(), connected_only=True)
    members = {node: observers[node] for node in sorted(observers.keys() & state.members)}
    return tuple(problem for find in _FINDERS for problem in find(members, state, now_ns))


def _is_open(cause: IncidentCause, node: str, state: ClusterState) -> bool:
    """Return whether the problem has an open incident. Its threshold is lower then, so that it does not flap."""
    return any((one.cause, one.node) == (cause, node) for one in state.open_incidents.incidents)


# --- The disk ---------------------------------------------------------------------------------------------------------


def has_valid_storage(observer: ObserverState | None, now_ns: int) -> bool:
    """Return whether the member has reported about its disk lately."""
    reports = () if observer is None else observer.report.storage
    return bool(reports) and now_ns - reports[-1].at_ns <= STORAGE_VALID_NS


def last_slow_write_ns(observer: ObserverState) -> int:
    """Return when a member last reported a slow write, as far as its reports are kept."""
    reports = observer.report.storage
    slow = [report.at_ns for report in reports if any(_are_slow(writes) for writes in report.value.writes)]
    return max(slow, default=reports[0].at_ns)


def _are_slow(writes: DiskWrites) -> bool:
    return writes.slow >= MIN_SLOW_WRITES


def _find_slow_disks(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    for node, observer in members.items():
        if has_valid_storage(observer, now_ns):
            names = dict.fromkeys(writes.name for report in observer.report.storage for writes in report.value.writes)
            yield from list(filter(None, (_slow_disk(node, observer, name, state) for name in names)))[:1]


def _slow_disk(node: str, observer: ObserverState, name: str, state: ClusterState) -> Problem | None:
    """Return the problem if writes of this kind are slow."""
    reports = observer.report.storage
    found = [(report, writes) for report in reports for writes in report.value.writes if writes.name == name]
    slow = [(report, writes) for report, writes in found if writes.slow]
    count = sum(writes.slow for _report, writes in slow)
    # At least 1 % must be slow, because etcd's documentation recommends watching the 99th percentile.
    if count < MIN_SLOW_WRITES or 100 * count < sum(writes.stats.count for _report, writes in found):
        return None
    # The problem begins only if the last report has slow writes, and ends when too few of the kept reports have any.
    if slow[-1][0] is not reports[-1] and not _is_open(IncidentCause.SLOW_DISK, node, state):
        return None
    first = next((report for report, writes in slow if _are_slow(writes)), slow[0][0])
    p99_ms = max(_p99_ms(writes) for _report, writes in slow)
    p99, recommended = latency_text(two_digits(p99_ms)), latency_text(slow[0][1].recommended_ms)
    text = f"The disk of {node} is slow: p99 {name} {p99}, recommended is less than {recommended}."
    if late := sum(report.value.late_heartbeats for report in reports):
        text += f" It sent {plural(late, 'heartbeat')} late."
    return Problem(
        cause=IncidentCause.SLOW_DISK,
        node=node,
        headline=f"{node} has a slow disk",
        word="Slow disk",
        text=text,
        consequence="Writes work, but the disk of the leader slows them down." if node == state.leader else "",
        evidence=slow[-1][0].observation,
        since_ns=reports[max(0, reports.index(first) - 1)].at_ns,
        detail=f"p99 {name} {p99}",
        value=p99_ms,
    )


def _p99_ms(writes: DiskWrites) -> float:
    return writes.stats.max_value_ms if writes.stats.p99_value_ms is None else writes.stats.p99_value_ms


# --- The database -----------------------------------------------------------------------------------------------------


def full_in_ns(report: NodeReport) -> int | None:
    """Return when the database is full if it keeps growing as in the last hour; None if it does not, or in months.

    New data first fills the space that became free within the file.
    """
    if not report.storage or not report.growth:
        return None
    (known_ns, known), latest = report.growth[0], report.storage[-1]
    used, quota, passed_ns = latest.value.used_bytes, latest.value.quota_bytes, latest.at_ns - known_ns
    if used is None or not quota or passed_ns < MIN_GROWTH_NS or used <= known:
        return None
    left_ns = max(0, quota - used) * passed_ns // (used - known)
    return left_ns if left_ns < _MAX_FORECAST_NS else None


def forecast_text(report: NodeReport) -> str:
    """Return the forecast as a phrase, such as `full in 3 h`; "" without one."""
    left_ns = full_in_ns(report)
    if left_ns is None:
        return ""
    # More digits would pretend that the forecast is exact.
    unit_ns = 60 * NS if left_ns < 7_200 * NS else 3_600 * NS if left_ns < 2 * _DAY_NS else _DAY_NS
    return f"full in {age_text(left_ns // unit_ns * unit_ns)}"


def _find_alarms(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    """Find the alarms in the latest valid status. All members report the same ones."""
    statuses = [
        observer.report.status
        for observer in members.values()
        if observer.report.status is not None and now_ns - observer.report.status.at_ns <= observer.valid_ns
    ]
    latest = max(statuses, key=lambda status: status.at_ns, default=None)
    alarms = {} if latest is None else {alarm.kind: alarm for alarm in reversed(latest.value.alarms)}
    if latest is not None and "corrupt" in alarms:
        node = alarms["corrupt"].node_id
        yield Problem(
            cause=IncidentCause.DATA_DIFFERS,
            headline="Data differs between members",
            word="Different data",
            text=f"The cluster has raised an alarm: the data of {node or 'a member'} differs.",
            consequence="The cluster has raised an alarm, and refuses requests until it is disarmed.",
            evidence=latest.observation,
            since_ns=latest.at_ns,
            detail=f"alarm for {node}" if node else "alarm",
            is_critical=True,
        )
    if latest is not None and "no_space" in alarms:
        node = alarms["no_space"].node_id
        yield Problem(
            cause=IncidentCause.NO_SPACE,
            headline="The database is full, writes are refused",
            word="Full database",
            text=f"The database of {node or 'a member'} is full: it has reached its quota.",
            consequence="Reading and deleting still work. Writes are refused until the alarm is disarmed.",
            evidence=latest.observation,
            since_ns=latest.at_ns,
            detail=f"alarm for {node}" if node else "alarm",
            is_critical=True,
        )


def _find_low_space(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    """Find the fullest database. The databases of all members are about as large."""
    if any(_find_alarms(members, state, now_ns)):
        return  # it is full
    shares = []
    for node, observer in members.items():
        if has_valid_storage(observer, now_ns):
            storage = observer.report.storage[-1].value
            if storage.size_bytes is not None and storage.quota_bytes:
                shares.append((storage.size_bytes / storage.quota_bytes, node))
    share, node = max(shares, default=(0.0, ""))
    is_open = _is_open(IncidentCause.LOW_SPACE, "", state)
    if share < (_ENOUGH_SPACE if is_open else NEARLY_FULL):
        return
    latest = members[node].report.storage[-1]
    if not is_open and now_ns - latest.at_ns > _FRESH_REPORT_NS:
        return
    sizes = size_text(latest.value.size_bytes or 0, latest.value.quota_bytes)
    percent = round(100 * share)
    text = f"The database of {node} uses {with_unit(percent, '%')} of its quota ({sizes})."
    if forecast := forecast_text(members[node].report):
        text += f" At its present growth, it is {forecast}."
    yield Problem(
        cause=IncidentCause.LOW_SPACE,
        headline="The database is nearly full",
        word="Nearly full",
        text=text,
        consequence="Writes work until it has reached its quota.",
        evidence=latest.observation,
        since_ns=latest.at_ns,
        detail=f"{sizes} on {node}",
        value=percent,
    )


def is_defragmenting(observer: ObserverState | None, now_ns: int) -> bool:
    """Return whether the member is being defragmented, so that it responds to nothing else."""
    reports = () if observer is None else observer.report.storage
    return bool(reports) and reports[-1].value.is_defragmenting and now_ns - reports[-1].at_ns <= DEFRAGMENTING_VALID_NS


def _find_defragmentations(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    for node, observer in members.items():
        if is_defragmenting(observer, now_ns):
            latest = observer.report.storage[-1]
            consequence = "It does not respond to clients until that is finished."
            if node == state.leader:
                consequence = "It is the leader, so writes wait until that is finished."
            yield Problem(
                cause=IncidentCause.DEFRAGMENTATION,
                node=node,
                headline=f"{node} is being defragmented",
                word="Defragmentation",
                text=f"{node} is being defragmented, and responds to nothing else.",
                consequence=consequence,
                evidence=latest.observation,
                since_ns=observer.last_report_ns,
                detail=size_text(latest.value.size_bytes or 0),
            )


# --- Members ----------------------------------------------------------------------------------------------------------


def _find_learners_to_promote(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    for node in sorted(members.keys() & state.learners):
        observer, merged = members[node], state.nodes.get(node)
        role = observer.report.role
        if merged is None or merged.is_stale or merged.lag is None or merged.lag > IN_FLIGHT_LAG:
            continue
        if role is None or role.value is not Role.LEARNER or now_ns - role.at_ns < CAUGHT_UP_NS:
            continue
        yield Problem(
            cause=IncidentCause.CAUGHT_UP,
            node=node,
            headline=f"{node} can be promoted",
            word="Can be promoted",
            text=f"{node} is a learner that has caught up, and can be promoted.",
            evidence=role.observation,
            since_ns=role.at_ns,
            is_minor=True,
        )


def _find_certificates(members: Observers, state: ClusterState, now_ns: int) -> Iterator[Problem]:
    """Find the certificate that expires first. Often all members have certificates that expire on the same day."""
    known = [
        (observer.report.certificate.value.expires_s * NS // _DAY_NS, node, observer.report.certificate)
        for node, observer in members.items()
        if observer.report.certificate is not None
    ]
    _day, node, certificate = min(known, key=lambda one: one[:2], default=(0, "", None))
    if certificate is None:
        return
    days = (certificate.value.expires_s * NS - now_ns) // _DAY_NS
    if days >= EXPIRES_DAYS:
        return
    date = format_timestamp(certificate.value.expires_s * NS)[:10]
    remaining = age_text(days * _DAY_NS) if days else "less than a day"
    expiry = "has expired" if days < 0 else f"expires in {remaining}"
    yield Problem(
        cause=IncidentCause.CERTIFICATE,
        node=node,
        headline=f"The certificate of {node} {expiry}",
        word="Certificate expires",
        text=f"The certificate of {node} is valid until {date}.",
        evidence=certificate.observation,
        since_ns=certificate.at_ns,
        detail=date,
        value=days,
    )


def _find_other_clusters(_members: Observers, state: ClusterState, _now_ns: int) -> Iterator[Problem]:
    others = [observer for observer in state.observers.values() if observer.other_cluster is not None]
    if not others or others[0].other_cluster is None:
        return
    names = ", ".join(observer.name for observer in others[:3])
    yield Problem(
        cause=IncidentCause.OTHER_CLUSTER,
        headline=f"{others[0].name} belongs to another cluster",
        word="Another cluster",
        text=f"These addresses belong to another cluster than the others, and are ignored: {names}.",
        evidence=others[0].other_cluster.observation,
        since_ns=others[0].other_cluster.at_ns,
        detail=names,
    )


def _find_different_data(_members: Observers, state: ClusterState, _now_ns: int) -> Iterator[Problem]:
    compared = confirmed_difference(state)
    if compared is not None:
        groups = " / ".join(", ".join(group) for group in compared.groups)
        yield Problem(
            cause=IncidentCause.DATA_DIFFERS,
            headline="Data differs between members",
            word="Different data",
            text=compared.text,
            consequence="Clients get different answers from them.",
            evidence=compared.evidence.observation,
            since_ns=compared.evidence.at_ns,
            detail=f"{groups} at revision {compared.revision}",
            is_critical=True,
        )


_Find = Callable[[Observers, ClusterState, int], Iterator[Problem]]
_FINDERS: Final[tuple[_Find, ...]] = (
    _find_different_data,
    _find_alarms,
    _find_other_clusters,
    _find_defragmentations,
    _find_slow_disks,
    _find_low_space,
    _find_certificates,
    _find_learners_to_promote,
)
"""Most important first."""
