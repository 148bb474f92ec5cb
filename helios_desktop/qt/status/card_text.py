"""What the card of each node says. Pure functions of the state."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from helios_desktop.core.cluster.health.leader import is_reported_stopped
from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.cluster.state import ClusterState, NodeState, ObserverState, is_state_old, observers_by_node
from helios_desktop.core.model.formatting import (
    UNKNOWN,
    TimeStyle,
    age_text,
    clock_style,
    count_text,
    rough_age_text,
    size_text,
    time_text,
)
from helios_desktop.core.model.health import LOST, ClusterHealth, Health, MemberHealth, Reachability
from helios_desktop.core.model.observation import Kind
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.short_names import short_names
from helios_desktop.qt.style.icons import ROLE_SYMBOLS
from helios_protocol.names import sorted_names
from helios_protocol.timestamps import DAY_NS, NS, EpochNs
from helios_protocol.topics import Topic

TURNED_OFF: Final = "Turned off"
SEPARATOR: Final = "  ·  "
_UPTIME_VALID_NS: Final = 35 * NS
"""An uptime is valid for three periods of the slowest source that is polled for it."""
_PAST_SYMBOLS: Final = {Role.LEADER: "star_outline", Role.FOLLOWER: "dot_outline"}


class CardValue(NamedTuple):
    """One value on the card of a node.

    Attributes:
        label: The name above the value, such as `Term`.
        text: The formatted value.
        is_old: The value is the last one that was reported, and may not be true any more.
        is_off: The subscription for the value is turned off.
        brief: The value as a phrase that can stand for the whole card, such as `lag 3`; otherwise "".
    """

    label: str
    text: str
    is_old: bool = False
    is_off: bool = False
    brief: str = ""


class Card(NamedTuple):
    """The contents of a node's card.

    Attributes:
        node: The full node ID.
        symbol: A name from `icons.SHAPES`.
        state: The node's role in words, or how the node was lost.
        note: Shown beside the state: since when the node leads, or how old its values are; otherwise "".
        values: The values, from left to right.
        cause_parts: The cause of the node's problem, or why it has no `values`, and then details; otherwise empty.
        is_lost: The node does not take part in the cluster.
        is_past: All reports are stale, and `role` is the last one reported.
        role: The node's role; unknown if it is lost.
        has_problem: The node takes part in the cluster, but needs attention.
        reported: When the status with these values arrived, as a sentence; "" without a status.
    """

    node: str
    symbol: str
    state: str
    note: str = ""
    values: tuple[CardValue, ...] = ()
    cause_parts: tuple[str, ...] = ()
    is_lost: bool = False
    is_past: bool = False
    role: Role = Role.UNKNOWN
    has_problem: bool = False
    reported: str = ""

    @property
    def cause(self) -> str:
        """The cause with its details in one line."""
        return SEPARATOR.join(self.cause_parts)

    @property
    def text(self) -> str:
        """The whole card in one line, with the full name."""
        title = f"{self.node}: {self.state} {self.note}".strip()
        values = (f"{value.label} {value.text}" for value in self.values)
        return ", ".join(_parts(title, self.cause, *values))

    @property
    def brief(self) -> str:
        """One detail for the *All clusters* page: the cause, else the note, else a value such as `lag 3`; or ""."""
        details = (*self.cause_parts, self.note, *(value.brief for value in self.values if not value.is_old))
        return next(filter(None, details), "")


def cards_of(state: ClusterState, health: ClusterHealth, now_ns: EpochNs, times: TimeStyle) -> list[Card]:
    """Return a card per member, in the order of their names.

    Args:
        state: The state of the cluster.
        health: The assessment of `state` at `now_ns`.
        now_ns: The time up to which ages are counted.
        times: The time format.
    """
    names = short_names(state.members)
    cards = []
    for name in sorted_names(state.nodes):
        member = health.members.get(name) or MemberHealth(name)
        if member.is_lost:
            card = _lost_card(member, state, health, now_ns, times)
        else:
            card = _card(member, state, health, now_ns, times)
            card = _with_finding(card, member, health)
        card = _with_error(card, state, now_ns)

        cause_parts = tuple(map(names.shorten, card.cause_parts))
        cards.append(card._replace(cause_parts=cause_parts, reported=_reported_text(state.nodes[card.node], times)))
    return cards


def _reported_text(node: NodeState, times: TimeStyle) -> str:
    if node.reported_ns is None or node.commit_index is None:
        return ""
    return f"Reported at {time_text(node.reported_ns, clock_style(times), digits=1)}"


def _last_known(member: MemberHealth, state: ClusterState) -> tuple[Role, str]:
    """Return the last known role of a member, and its state in words. A member that was lost had no role."""
    for span in reversed(state.role_spans.get(member.id, ())):
        if span.role is None:
            break
        if span.reachability in LOST:
            loss = "not responding" if _was_silent(member, state) else span.reachability.value
            return Role.UNKNOWN, f"was {loss}"
        if span.role is not Role.UNKNOWN:
            return span.role, f"was {span.role.value}"
    return Role.UNKNOWN, "Unknown"


def _was_silent(member: MemberHealth, state: ClusterState) -> bool:
    spans = (span for incident in state.open_incidents for span in incident.spans)
    return any(span.is_lasting and span.cause == "silent" and span.node == member.id for span in spans)


def _with_error(card: Card, state: ClusterState, now_ns: int) -> Card:
    """Return the card with the error that its node sends instead of a status, if it does."""
    observer = observers_by_node(state.observers.values()).get(card.node)
    if observer is None or observer.error is None or not observer.has_error_for_status(now_ns):
        return card
    card = card._replace(values=(), cause_parts=(observer.error.value,))
    if card.is_lost:
        return card
    return card._replace(symbol="warning", state="Error", has_problem=True, is_past=False, role=Role.UNKNOWN)


def _with_finding(card: Card, member: MemberHealth, health: ClusterHealth) -> Card:
    """Return the card with what is wrong with a member that is not lost."""
    if not member.label:
        return card
    for finding in health.findings:
        if member.id in finding.nodes and finding.label == member.label:
            has_problem = finding.level is not Health.HEALTHY
            return card._replace(cause_parts=_parts(member.label, finding.detail), has_problem=has_problem)
    return card._replace(cause_parts=(member.label,), has_problem=True)


def _lost_card(member: MemberHealth, state: ClusterState, health: ClusterHealth, now_ns: int, times: TimeStyle) -> Card:
    title = member.lost_text
    if member.silence and state.leaderships and state.leaderships[-1].leader == member.id:
        title += ", leader" if health.leader == member.id else ", was leader"

    label = "" if member.label == member.lost_text else member.label[:1].lower() + member.label[1:]
    cause = f"{label} {_since_text(member.took_part_ns, now_ns, times)}".strip()

    node = state.nodes[member.id]
    values: tuple[CardValue, ...] = ()
    if node.term is not None:
        values = tuple(value for value in _values(node, state, member.role, now_ns, is_past=True) if not value.is_off)
    return Card(node.id, "cross", title, values=values, cause_parts=_parts(cause), is_lost=True)


def _card(member: MemberHealth, state: ClusterState, health: ClusterHealth, now_ns: int, times: TimeStyle) -> Card:
    """Return the card of a member that is not lost."""
    node = state.nodes[member.id]
    is_past = member.role is Role.UNKNOWN and member.reachability is Reachability.UNKNOWN and not member.other_role
    is_old = (is_past or node.is_stale) and off_since_ns(state, Topic.STATUS) is None

    if is_past:
        role, title = _last_known(member, state)
        symbol = _PAST_SYMBOLS.get(role, "question")
    else:
        role = member.role
        title = state.role_word(member)
        symbol = ROLE_SYMBOLS[role]

    if is_old and node.reported_ns is not None:
        age = age_text(now_ns - node.reported_ns)
        note = f"{age} ago" if is_past else f"last status {age} ago"
    elif member.role is Role.LEADER:
        note = _since_text(health.leader_since_ns, now_ns, times)
    else:
        note = ""

    card = Card(node.id, symbol, title, note, is_past=is_past, role=role)
    if node.lag is None and node.id not in observers_by_node(state.observers.values()):
        return card._replace(cause_parts=_parts("Not monitored", node.address))
    return card._replace(values=tuple(_values(node, state, role, now_ns, is_past=is_past)))


def _values(node: NodeState, state: ClusterState, role: Role, now_ns: int, *, is_past: bool) -> Iterator[CardValue]:
    observer = observers_by_node(state.observers.values()).get(node.id) or ObserverState(node.id)
    is_old = is_past or node.is_stale
    if off_since_ns(state, Topic.STATUS) is not None:
        yield CardValue("Term and lag", TURNED_OFF, is_off=True)
        is_old = observer.connection.opened_ns is None or observer.report.stopped is not None
    else:
        yield CardValue("Term", count_text(node.term), is_old)
        yield CardValue("Commit", count_text(node.commit_index), is_old)
        yield CardValue("Applied", count_text(node.last_applied), is_old)
        if role is Role.LEADER:
            status = observer.report.status
            yield CardValue("Lag", count_text(None if status is None else status.value.unapplied), is_old)
        else:
            is_lag_old = is_past or now_ns - (node.lag_ns or 0) > observer.stale_after_ns
            brief = "" if node.lag is None else f"lag {count_text(node.lag)}"
            yield CardValue("Lag", count_text(node.lag), is_lag_old, brief=brief)

    # A node that is partitioned still runs, and reports.
    is_uptime_old = is_old and (node.is_stale or is_state_old(state, now_ns))
    uptime = uptime_value(node, state, now_ns, is_old=is_uptime_old)
    if any(observer.capabilities.has_topics for observer in state.observers.values()):
        snapshot = CardValue("Last snapshot", _snapshot_text(observer, now_ns), is_old)
        for topic, value in ((Topic.UPTIME, uptime), (Topic.SNAPSHOT, snapshot)):
            yield value if off_since_ns(state, topic) is None else CardValue(value.label, TURNED_OFF, is_off=True)
        return

    # etcd reports no snapshots, and uptime and size only if it serves metrics.
    report = observer.report
    size = report.measurements[-1].size_bytes if report.measurements else None
    if size is not None and report.measured is not None:
        yield uptime
        is_size_old = is_old or now_ns - report.measured.received_ns > _UPTIME_VALID_NS
        yield CardValue("Database", size_text(size), is_size_old)
    elif report.status is not None and report.status.value.version:
        yield CardValue("Version", report.status.value.version, is_old)


def uptime_value(node: NodeState, state: ClusterState, now_ns: EpochNs, *, is_old: bool) -> CardValue:
    """Return the uptime of a node, which counts on from the last report unless that is overdue.

    Args:
        node: The node. Its uptime is shown as unknown if it is stopped.
        state: Supplies the last report of the node's gateway.
        now_ns: The time to count up to.
        is_old: The node's reports are stale. It may be dead, so it has no uptime.
    """
    observer = observers_by_node(state.observers.values()).get(node.id) or ObserverState(node.id)
    member = state.health.members.get(node.id) or MemberHealth(node.id)
    if is_old or member.is_stopped or is_reported_stopped(observer):
        return CardValue("Uptime", UNKNOWN)

    report = observer.report.uptime
    # `node.uptime_ns` can still be from the report before, and would not fit `report.at_ns`.
    uptime_ns = None if report is None else report.value.current_ns
    if report is None or uptime_ns is None or node.uptime_ns is None:
        return CardValue("Uptime", UNKNOWN)

    # A gateway that pushes changes would report a new uptime (guide, "Uptime Update").
    is_pushed = observer.capabilities.has_topics and observer.capabilities.pushes_changes
    elapsed_ns = max(0, now_ns - report.at_ns)
    if not is_pushed and elapsed_ns > _UPTIME_VALID_NS:
        return CardValue("Uptime", rough_age_text(uptime_ns), is_old=True)
    return CardValue("Uptime", rough_age_text(uptime_ns + elapsed_ns))  # or it would lag behind “Healthy for 19 s”


def _snapshot_text(observer: ObserverState, now_ns: int) -> str:
    """Return the age of the last snapshot; its index if the time at which it was taken is unknown."""
    report = observer.report.snapshot
    if report is None:
        return UNKNOWN
    snapshot = report.value
    if snapshot.index is None:
        return "none yet"

    elapsed_ns = now_ns - report.at_ns
    if snapshot.statistics is not None:
        age_ms = snapshot.statistics.latest_snapshot_age_ms
        if age_ms is not None:
            return f"{rough_age_text(elapsed_ns + age_ms * 1_000_000)} ago"
    elif report.observation.kind is Kind.FRAME:
        # A pushed snapshot has a size. An index that changed between two timely statuses is new, too.
        steady_ns = observer.freshness.steady_ns
        if snapshot.size_bytes is not None or (steady_ns and report.at_ns > steady_ns):
            return f"{rough_age_text(elapsed_ns)} ago"
    return f"index {count_text(snapshot.index)}"


def _parts(*parts: str) -> tuple[str, ...]:
    return tuple(filter(None, parts))


def _since_text(at_ns: int | None, now_ns: int, times: TimeStyle) -> str:
    if at_ns is None:
        return ""
    if now_ns - at_ns >= DAY_NS or times is TimeStyle.RELATIVE:
        return f"for {age_text(now_ns - at_ns)}"
    return f"since {time_text(at_ns, times)}"
