"""The stage of the fold that updates what the monitor knows about its own connections.

These are message rates, lost messages and subscriptions, and the gaps: periods in which data is missing. A gap is kept
in the state from its start and becomes an event at its end.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.problems import is_defragmenting
from helios_desktop.core.cluster.state import (
    MAX_SPANS,
    ClusterState,
    ObserverState,
    RateSample,
    Role,
)
from helios_desktop.core.model.event import Event, Gap
from helios_desktop.core.model.messages import DecodedFrame, ServerError
from helios_desktop.core.model.observation import (
    RECEIVING,
    STATUS_PERIOD_NS,
    STATUS_PERIOD_S,
    Cause,
    Observation,
    Phase,
)
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.sources.reader import SentFrame

Gaps = tuple[Gap, ...]

STATUS_OVERDUE_NS: Final = STATUS_PERIOD_NS + NS
"""If the WebSocket has not delivered a status for this long, one is requested over REST."""
_RATE_WINDOW_NS: Final = 10 * NS
_PERIODS_S: Final[dict[Topic, float]] = {Topic.STATUS: STATUS_PERIOD_S, Topic.LATENCY: 1.0, Topic.UPTIME: 10.0}
_DEFAULT_PERIOD_S: Final = 5.0
"""For topics without a period: an unsubscribe counts as confirmed after twice as long without a message."""


def has_lost_messages(observer: ObserverState, message: DecodedFrame, observation: Observation) -> bool:
    """Return whether messages are missing between the last one and this one.

    The demo gateway names the previous message in `prev`, and sends an `error` after it has dropped messages.
    """
    if message.prev is None:
        return False
    if type(message.body) is ServerError and (message.body.lost or 0) > 0:
        return True
    return (
        observer.seq is not None
        and message.prev != observer.seq
        and message.boot == observer.boot
        and observation.epoch == observer.epoch
    )


def lost_messages(observer: ObserverState, message: DecodedFrame, observation: Observation) -> Gap:
    """Return the gap that `has_lost_messages` found.

    Only an `error` says how many messages are missing, because `seq` also counts the messages to other clients.
    """
    since_ns = observation.received_ns if observer.last_ns is None else observer.last_ns
    lost = message.body.lost or 0 if isinstance(message.body, ServerError) else 0
    return Gap(observer.name, "lost", since_ns, observation.received_ns, lost=lost if lost > 0 else None)


def apply_sent(observer: ObserverState, sent: SentFrame, observation: Observation) -> ObserverState:
    """Apply a message that we sent: remember the time of a ping and the topics of a subscription."""
    now_ns = observation.received_ns
    if sent.is_ping:
        return replace(observer, epoch=observation.epoch, ping_ns=now_ns)
    wanted = sent.topics
    if wanted is None:
        return observer
    topics = {
        topic: known
        if known.is_confirmed and known.requested == (topic in wanted)
        else replace(known, requested=topic in wanted, requested_ns=now_ns, is_confirmed=False)
        for topic, known in observer.topics.items()
    }
    return replace(observer, epoch=observation.epoch, topics=topics)


def close_connection(observer: ObserverState) -> ObserverState:
    """Reset what was only true for the connection that ended."""
    topics = {
        topic: replace(known, is_confirmed=False) if known.is_confirmed else known
        for topic, known in observer.topics.items()
    }
    report = observer.report
    if report.data_hashes:
        report = replace(report, data_hashes=())  # the member may come back with other data
    return replace(
        observer,
        report=report,
        opened_ns=None,
        is_stale=True,
        ping_ns=None,
        seq=None,
        previous_seq=observer.previous_seq if observer.seq is None else observer.seq,
        is_catching_up=False,
        raft_disabled=None,
        topics=topics,
    )


def apply_tick(observer: ObserverState, now_ns: int) -> ObserverState:
    """Update rates, confirmed unsubscribes and staleness at a tick. Return the same object if nothing changed."""
    observer = _update_rates(observer, now_ns)
    if observer.phase is Phase.LIVE:
        confirmed = {
            topic: replace(known, is_confirmed=True)
            for topic, known in observer.topics.items()
            if not known.requested
            and not known.is_confirmed
            and now_ns - max(known.requested_ns or 0, known.last_seen_ns or 0)
            >= 2 * _PERIODS_S.get(topic, _DEFAULT_PERIOD_S) * NS
        }
        if confirmed:
            observer = replace(observer, topics={**observer.topics, **confirmed})
    if not observer.is_stale:
        last_ns = observer.last_status_ns if observer.last_status_ns is not None else observer.opened_ns
        if last_ns is not None and now_ns - last_ns > observer.stale_after_ns:
            return replace(observer, is_stale=True)
    return observer


def _update_rates(observer: ObserverState, now_ns: int) -> ObserverState:
    samples = observer.rate_samples
    if samples and samples[-1].messages == observer.messages and not observer.rate_hz:
        return observer
    since_ns = now_ns - _RATE_WINDOW_NS
    begin = 0
    while begin + 1 < len(samples) and samples[begin + 1].at_ns <= since_ns:
        begin += 1
    counts = tuple(topic.count for topic in observer.topics.values())
    samples = (*samples[begin:], RateSample(now_ns, observer.messages, counts))
    base = samples[0]
    # There are no samples while nothing arrives, so the last old one counts as if it were at the window's start.
    passed_s = min(max(now_ns - base.at_ns, NS), _RATE_WINDOW_NS) / NS
    topics = {}
    for (topic, known), count in zip(observer.topics.items(), base.counts, strict=True):
        rate_hz = (known.count - count) / passed_s
        topics[topic] = known if known.rate_hz == rate_hz else replace(known, rate_hz=rate_hz)
    rate_hz = (observer.messages - base.messages) / passed_s
    return replace(observer, rate_samples=samples, rate_hz=rate_hz, topics=topics)


def gap_event(gap: Gap, node: str, observation: Observation) -> Event:
    """Return the event of a gap that ended. `node` is the observed node, "" if that is unknown."""
    return Event("gap", observation.received_ns, "", gap.observer, node, gap, observation, (observation,))


def add_gap(gaps: Gaps, gap: Gap) -> Gaps:
    """Append a gap. If there are too many, the oldest one that has ended is dropped."""
    if len(gaps) < MAX_SPANS:
        return (*gaps, gap)
    oldest = next((at for at, known in enumerate(gaps) if known.until_ns is not None), 0)
    return (*gaps[:oldest], *gaps[oldest + 1 :], gap)


def end_gap(
    gaps: Gaps, now_ns: int, observer: str, cause: str, topic: Topic | None = None, *, lost: int | None = None
) -> tuple[Gaps, Gap | None]:
    """End the open gap of this kind, if there is one.

    lost: how many messages are missing, if that is known. 0 if the gateway sent all of them after a reconnect
    """
    at = _open_gap(gaps, observer, cause, topic)
    if at is None:
        return gaps, None
    ended = replace(gaps[at], until_ns=max(now_ns, gaps[at].since_ns), lost=lost)
    return (*gaps[:at], ended, *gaps[at + 1 :]), ended


def _open_gap(gaps: Gaps, observer: str, cause: str, topic: Topic | None) -> int | None:
    for at in range(len(gaps) - 1, -1, -1):
        gap = gaps[at]
        if gap.until_ns is None and gap.observer == observer and gap.cause == cause and gap.topic == topic:
            return at
    return None


def end_gaps_of_removed(gaps: Gaps, now_ns: int, observers: frozenset[str]) -> Gaps:
    """End the open gaps of gateways whose node was removed from the cluster."""
    return tuple(
        replace(gap, until_ns=max(now_ns, gap.since_ns)) if gap.until_ns is None and gap.observer in observers else gap
        for gap in gaps
    )


def gaps_after_phase_change(
    state: ClusterState, before: ObserverState, after: ObserverState, observation: Observation
) -> tuple[Gaps, Gap | None]:
    """Open a gap when a connection is lost, and end it when it is live again.

    If the demo gateway may continue where the last connection ended, the first message ends the gap instead.
    """
    gaps, now_ns = state.gaps, observation.received_ns
    if after.phase is Phase.LIVE and after.previous_seq is not None:
        return gaps, None
    if after.phase in RECEIVING:
        return end_gap(gaps, now_ns, after.name, "disconnected")
    if before.phase not in RECEIVING or _open_gap(gaps, after.name, "disconnected", None) is not None:
        return gaps, None
    if after.phase is Phase.CLOSED and after.node is not None and after.node not in state.members:
        return gaps, None  # the monitor disconnected because the member was removed
    # After a timeout, or if this machine was suspended, data has been missing since the last message.
    is_since_last = after.cause in {Cause.SILENT, Cause.SLEPT}
    since_ns = before.last_ns if is_since_last and before.last_ns is not None else now_ns
    return add_gap(gaps, Gap(after.name, "disconnected", since_ns)), None


def gaps_after_subscription(
    gaps: Gaps, before: ObserverState, after: ObserverState, observation: Observation
) -> tuple[Gaps, list[Gap]]:
    """Open a gap for each topic that was turned off, and end the gaps of topics that were turned on."""
    ended = []
    for topic, known in after.topics.items():
        if known.requested is before.topics[topic].requested:
            continue
        if known.requested:
            gaps, gap = end_gap(gaps, observation.received_ns, after.name, "topic_off", topic)
            ended += [gap] if gap is not None else []
        else:
            gaps = add_gap(gaps, Gap(after.name, "topic_off", observation.received_ns, topic=topic))
    return gaps, ended


def is_reported_down(observer: ObserverState) -> bool:
    """Return whether the gateway reports that its node is stopped. Then no status is expected."""
    return observer.report.has_role(Role.UNREACHABLE)


def is_missing_status(observer: ObserverState, now_ns: int, within_ns: int = STATUS_OVERDUE_NS) -> bool:
    """Return whether status messages are subscribed to, and none arrived over the WebSocket for `within_ns`."""
    if observer.phase is not Phase.LIVE or not observer.topics[Topic.STATUS].requested or observer.opened_ns is None:
        return False
    if is_reported_down(observer):
        return False
    last_ns = observer.topics[Topic.STATUS].last_seen_ns
    return now_ns - max(observer.opened_ns, last_ns or 0) > within_ns


def missing_status_cause(observer: ObserverState, now_ns: int) -> Cause:
    """Return why there is no status; `Cause.NONE` if there is one, none is subscribed to, or it may still arrive."""
    if observer.raft_disabled is not None and observer.phase is Phase.LIVE and not is_reported_down(observer):
        return Cause.RAFT_NOT_ENABLED
    if not is_missing_status(observer, now_ns, observer.stale_after_ns) or is_defragmenting(observer, now_ns):
        return Cause.NONE
    has_status = (
        observer.last_status_ns is not None
        and observer.opened_ns is not None
        and observer.last_status_ns >= observer.opened_ns
    )
    return Cause.STATUS_BY_REST if has_status and not observer.is_stale else Cause.NO_STATUS
