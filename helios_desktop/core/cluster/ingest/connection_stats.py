"""Track message rates, lost messages, subscriptions and data gaps for each connection.

A gap is a period of missing data. It is added to the state when it starts, and emitted as an event when it ends.
"""

from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import MAX_MESSAGE_TYPES, Freshness, ObserverState, RateSample, Traffic
from helios_desktop.core.cluster.state import MAX_SPANS, ClusterState
from helios_desktop.core.model.event import ConnectionEvent, Event, Gap, sanitize_line
from helios_desktop.core.model.member_report import Sourced
from helios_desktop.core.model.observation import (
    FAILED,
    MONITOR,
    RECEIVING,
    STATUS_PERIOD_NS,
    Cause,
    Kind,
    Observation,
    Phase,
)
from helios_desktop.core.sources.reader import ParseResult
from helios_desktop.core.text.formatting import age_text
from helios_protocol.message_types import CHANGE_BODIES, topic_of
from helios_protocol.messages import Malformed, Unknown
from helios_protocol.timestamps import NS, EpochNs
from helios_protocol.topics import Topic

_MAX_QUOTE_LENGTH: Final = 10_000
"""Maximum number of characters retained from an unparsable message."""

Gaps = tuple[Gap, ...]

OTHER_TYPES: Final = "other"
_RATE_WINDOW_NS: Final = 10 * NS
_UNSUBSCRIBED_NS: Final = 2 * STATUS_PERIOD_NS
"""Time for which a topic must stay silent after an unsubscribe request before the request counts as confirmed."""


def apply_parse_result(before: ObserverState, parsed: ParseResult[Any], observation: Observation) -> ObserverState:
    """Update a monitored server's reported values, message counts and staleness from a parsed observation.

    Args:
        before: The server's state before the observation.
        parsed: The parse result from the source's reader.
        observation: The observation that was parsed.
    """
    now_ns = observation.received_ns
    status = parsed.report.status
    capabilities = parsed.capabilities or before.capabilities
    frame = parsed.frame
    connection = before.connection
    traffic = before.traffic
    freshness = before.freshness
    is_status = status is not None and status.observation is observation

    if observation.epoch != connection.epoch:
        connection = replace(connection, epoch=observation.epoch)
    if observation.kind in {Kind.FRAME, Kind.REST}:
        traffic = _count(traffic, parsed, observation, is_status=is_status, has_topics=capabilities.has_topics)
    if parsed.is_resumed:
        connection = replace(connection, is_catching_up=True)
    if parsed.rtt_ns is not None:
        traffic = replace(traffic, rtt_ns=parsed.rtt_ns, clock_offset_ns=parsed.clock_offset_ns)
        if connection.is_catching_up:  # the pong arrives after all resent messages
            connection = replace(connection, is_catching_up=False)
    if parsed.topics is not None:
        traffic = _subscribe(traffic, parsed.topics, now_ns)

    after = replace(
        before,
        memory=parsed.memory,
        report=parsed.report,
        capabilities=capabilities,
        # Frames without a type are not valid messages, so they do not change this flag.
        is_simulated=frame.simulated if frame is not None and frame.type else before.is_simulated,
        connection=connection,
        traffic=traffic,
    )

    if is_status:
        is_late = not freshness.has_reported or now_ns - (freshness.last_status_ns or 0) > after.valid_ns
        freshness = Freshness(now_ns, steady_ns=now_ns if is_late else freshness.steady_ns, is_stale=False)
        after = replace(after, freshness=freshness, raft_disabled=None)

    if parsed.is_raft_disabled and after.raft_disabled is None:
        after = replace(after, raft_disabled=Sourced(observation.text, observation))
    if parsed.is_partly_parsed:
        unread_fields = ", ".join(frame.unread) if frame else ""
        after = replace(after, skipped=sanitize_line(unread_fields) or "a part")
    if reason := _why_not_understood(parsed):
        quote = replace(observation, text=observation.text[:_MAX_QUOTE_LENGTH])
        after = replace(after, not_understood=Sourced(reason, quote))
    return after


def _why_not_understood(parsed: ParseResult[Any]) -> str:
    frame = parsed.frame
    if frame is not None and isinstance(frame.body, Malformed):
        return sanitize_line(frame.body.reason)
    if frame is not None and isinstance(frame.body, Unknown):
        return sanitize_line(f"its type “{frame.type}” is unknown")
    return "it does not have the expected form" if parsed.is_malformed else ""


def _count(
    traffic: Traffic, parsed: ParseResult[Any], observation: Observation, *, is_status: bool, has_topics: bool
) -> Traffic:
    counters = traffic.counters
    frame = parsed.frame
    now_ns = observation.received_ns
    body_type = None if frame is None else type(frame.body)

    by_type = counters.by_type
    if frame is not None:
        name = "malformed" if parsed.is_malformed else frame.type
        if name not in by_type and len(by_type) >= MAX_MESSAGE_TYPES:
            name = OTHER_TYPES  # a malicious server could send unlimited distinct types
        by_type = {**by_type, name: by_type.get(name, 0) + 1}
    counters = replace(
        counters,
        by_type=by_type,
        unknown=counters.unknown + (body_type is Unknown),
        partly_parsed=counters.partly_parsed + parsed.is_partly_parsed,
        out_of_order=counters.out_of_order + parsed.is_out_of_order,
        missed_statuses=counters.missed_statuses + parsed.missed_statuses,
        rest_responses=counters.rest_responses + (observation.kind is Kind.REST),
        rest_failures=counters.rest_failures + parsed.is_error,
        pushed=counters.pushed + (body_type in CHANGE_BODIES),
    )
    if frame is None and has_topics:
        return replace(traffic, counters=counters)  # REST fallbacks do not count as messages

    # Polled statuses are counted under the Status topic.
    if frame is not None:
        topic = topic_of(frame.type)
    elif is_status:
        topic = Topic.STATUS
    else:
        topic = None
    topics = traffic.topics
    if topic is not None:
        old = topics[topic]
        # A message that was still in flight does not confirm an unsubscribe.
        new = replace(
            old, is_confirmed=old.requested, count=old.count + 1, last_seen_ns=now_ns, is_unreadable=parsed.is_malformed
        )
        topics = {**topics, topic: new}

    return replace(
        traffic,
        last_ns=now_ns,
        messages=traffic.messages + 1,
        malformed=traffic.malformed + parsed.is_malformed,
        lost=traffic.lost + (parsed.lost is not None),
        topics=topics,
        counters=counters,
    )


def _subscribe(traffic: Traffic, wanted_topics: frozenset[Topic], now_ns: int) -> Traffic:
    topics = dict(traffic.topics)
    for topic, old in traffic.topics.items():
        is_wanted = topic in wanted_topics
        if old.is_confirmed and old.requested == is_wanted:
            continue
        resumed_ns = now_ns if is_wanted and not old.requested else old.resumed_ns
        topics[topic] = replace(
            old, requested=is_wanted, requested_ns=now_ns, resumed_ns=resumed_ns, is_confirmed=False
        )
    return replace(traffic, topics=topics)


def close_connection(observer: ObserverState) -> ObserverState:
    """Return a monitored server's state after its connection has closed. Performs no I/O.

    Its data is marked as stale and its subscriptions as unconfirmed. Per-connection details, such as the round-trip
    time, are cleared. The last reported values, the message counts and the connection's phase are kept.
    """
    topics = {topic: replace(old, is_confirmed=False) for topic, old in observer.traffic.topics.items()}
    return replace(
        observer,
        raft_disabled=None,
        connection=replace(observer.connection, opened_ns=None, is_catching_up=False),
        traffic=replace(observer.traffic, topics=topics, rtt_ns=None),
        freshness=replace(observer.freshness, is_stale=True),
    )


def apply_tick(observer: ObserverState, now_ns: EpochNs) -> ObserverState:
    """Update a server's message rates, unsubscribe confirmations and staleness. Call this once per evaluation tick.

    Args:
        observer: The monitored server's state. The same object is returned if nothing changed.
        now_ns: The time of the tick.
    """
    traffic = _update_rates(observer.traffic, now_ns)
    if observer.connection.phase is Phase.LIVE:
        traffic = _confirm_unsubscribes(traffic, now_ns)
    if traffic is not observer.traffic:
        observer = replace(observer, traffic=traffic)

    freshness = observer.freshness
    last_ns = observer.connection.opened_ns if freshness.last_status_ns is None else freshness.last_status_ns
    if not freshness.is_stale and last_ns is not None and now_ns - last_ns > observer.stale_after_ns:
        return replace(observer, freshness=replace(freshness, is_stale=True))
    return observer


def _confirm_unsubscribes(traffic: Traffic, now_ns: int) -> Traffic:
    confirmed = {}
    for topic, subscription in traffic.topics.items():
        if subscription.requested or subscription.is_confirmed:
            continue
        quiet_since_ns = max(subscription.requested_ns or 0, subscription.last_seen_ns or 0)
        if now_ns - quiet_since_ns >= _UNSUBSCRIBED_NS:
            confirmed[topic] = replace(subscription, is_confirmed=True)
    return replace(traffic, topics={**traffic.topics, **confirmed}) if confirmed else traffic


def _update_rates(traffic: Traffic, now_ns: int) -> Traffic:
    samples = traffic.rate_samples
    counts = tuple(topic.count for topic in traffic.topics.values())
    if samples and samples[-1].counts == counts and not any(topic.rate_hz for topic in traffic.topics.values()):
        return traffic

    since_ns = now_ns - _RATE_WINDOW_NS + NS // 2  # the nearest tick, which may have been slightly late
    begin = 0
    while begin + 1 < len(samples) and samples[begin + 1].at_ns <= since_ns:
        begin += 1
    samples = (*samples[begin:], RateSample(now_ns, counts))

    base = samples[0]
    # No samples are taken while idle, so clamp the base sample to the start of the window.
    passed_s = min(max(now_ns - base.at_ns, NS), _RATE_WINDOW_NS) / NS
    topics = {}
    for (topic, subscription), base_count in zip(traffic.topics.items(), base.counts, strict=True):
        rate_hz = (subscription.count - base_count) / passed_s
        topics[topic] = subscription if subscription.rate_hz == rate_hz else replace(subscription, rate_hz=rate_hz)
    return replace(traffic, rate_samples=samples, topics=topics)


def gap_event(gap: Gap, node: str, observation: Observation) -> Event:
    """Return the `gap` event that records a period of missing data, once that period has ended.

    Args:
        gap: The gap, which becomes the body of the event.
        node: The node that the gap's server reports on, or "" if unknown.
        observation: The observation that ended the gap, used to timestamp the event.
    """
    return Event(
        type="gap",
        at_ns=observation.received_ns,
        timestamp="",
        observer=gap.observer,
        node=node,
        body=gap,
        observation=observation,
        evidence=(observation,),
    )


def slow_link_event(observer: ObserverState, node: str, observation: Observation) -> Event:
    """Create the `connection_slow` event, which reports that the monitor's link to a server has become slow.

    `node` is the node that the server reports on, or "" if unknown.
    """
    detail = observer.connection.detail or f"the link is slow, and a ping took {age_text(observer.traffic.rtt_ns or 0)}"
    body = ConnectionEvent(phase=Phase.LIVE, cause=Cause.SLOW_LINK, detail=detail, attempt=0, retry_at_ns=None)
    return Event(
        type="connection_slow",
        at_ns=observation.received_ns,
        timestamp="",
        observer=observer.name,
        node=node,
        body=body,
        observation=observation,
        evidence=(observation,),
    )


def add_gap(gaps: Gaps, gap: Gap) -> Gaps:
    """Return `gaps` with `gap` appended, staying within the size limit (`MAX_SPANS` entries).

    If space is needed, the oldest closed gap is evicted. If all gaps are open, the oldest open gap is evicted.
    """
    if len(gaps) < MAX_SPANS:
        return (*gaps, gap)
    oldest = next((index for index, other in enumerate(gaps) if other.until_ns is not None), 0)
    return (*gaps[:oldest], *gaps[oldest + 1 :], gap)


def end_gap(
    gaps: Gaps, now_ns: EpochNs, observer: str, cause: str, topic: Topic | None = None, *, lost: int | None = None
) -> tuple[Gaps, Gap | None]:
    """End the ongoing gap (a period of missing data) with this server, cause and topic.

    Args:
        gaps: All gaps, oldest first.
        now_ns: The gap's end time.
        observer: The server's name, or "" for a cluster-wide gap.
        cause: The reason for the gap, such as "disconnected".
        topic: The gap's topic. None matches only a gap without a topic.
        lost: The number of missing messages, if known. 0 if the gateway resent all of them after a reconnect.

    Returns:
        The updated gaps and the gap that ended, or `(gaps, None)` if no such gap is open.
    """
    index = _open_gap(gaps, observer, cause, topic)
    if index is None:
        return gaps, None
    ended_gap = replace(gaps[index], until_ns=max(now_ns, gaps[index].since_ns), lost=lost)
    return (*gaps[:index], ended_gap, *gaps[index + 1 :]), ended_gap


def _open_gap(gaps: Gaps, observer: str, cause: str, topic: Topic | None) -> int | None:
    for index in reversed(range(len(gaps))):
        gap = gaps[index]
        if gap.until_ns is None and gap.observer == observer and gap.cause == cause and gap.topic == topic:
            return index
    return None


def track_removals(state: ClusterState, observation: Observation) -> tuple[ClusterState, list[Event]]:
    """Update the data gaps after members have been removed from the cluster.

    No data is expected from a removed node, so its "disconnected" gap is closed. If every monitored node has been
    removed, no server reports on the cluster. A cluster-wide "unwatched" gap stays open for as long as that is the
    case.

    Returns:
        The new state and the events for the closed gaps.
    """
    gaps = state.gaps
    events = []
    for observer in filter(state.is_removed, state.observers.values()):
        gaps, ended_gap = end_gap(gaps, state.now_ns, observer.name, "disconnected")
        if ended_gap is not None:
            events.append(gap_event(ended_gap, observer.node or "", observation))

    if not state.watches_only_removed:
        gaps, ended_gap = end_gap(gaps, state.now_ns, "", "unwatched")
        if ended_gap is not None:
            events.append(replace(gap_event(ended_gap, "", observation), observer=MONITOR))
    elif _open_gap(gaps, "", "unwatched", None) is None:
        gaps = add_gap(gaps, Gap("", "unwatched", state.now_ns))
    return replace(state, gaps=gaps), events


def unwatched_since_ns(state: ClusterState) -> EpochNs:
    """Return the start of the ongoing gap in which no current member is monitored, or 0 if there is none."""
    index = _open_gap(state.gaps, "", "unwatched", None)
    return 0 if index is None else state.gaps[index].since_ns


def gaps_after(
    state: ClusterState,
    before: ObserverState,
    after: ObserverState,
    parsed: ParseResult[Any],
    observation: Observation,
) -> tuple[Gaps, list[Gap]]:
    """Record the start or end of gaps (periods of missing data) after a connection change or lost messages.

    Args:
        state: The state with the existing gaps.
        before: The server's state before the observation.
        after: The server's state after the observation.
        parsed: The parse result, which indicates lost messages or a resumed stream.
        observation: The current observation, used for its timestamp.

    Returns:
        The cluster's updated gaps, and the gaps that the observation has ended.
    """
    if state.is_removed(after):
        return state.gaps, []

    now_ns = observation.received_ns
    gaps = state.gaps
    ended = None
    awaits_resume = after.connection.phase is Phase.LIVE and parsed.may_resume
    if before.connection.phase is not after.connection.phase and not awaits_resume:
        gaps, ended = _gaps_after_phase_change(state, before, after, observation)
    elif parsed.is_resumed is not None:
        # If the server resumed the stream, no messages were lost.
        gaps, ended = end_gap(gaps, now_ns, after.name, "disconnected", lost=0 if parsed.is_resumed else None)

    ended_gaps = [] if ended is None else [ended]
    if parsed.lost is None:
        return gaps, ended_gaps
    loss = Gap(after.name, "lost", before.traffic.last_ns or now_ns, now_ns, lost=parsed.lost or None)
    return add_gap(gaps, loss), [loss, *ended_gaps]


def _gaps_after_phase_change(
    state: ClusterState, before: ObserverState, after: ObserverState, observation: Observation
) -> tuple[Gaps, Gap | None]:
    """Open a data gap when a connection drops or fails, and close the gap once the connection is live again."""
    gaps = state.gaps
    now_ns = observation.received_ns
    if after.connection.phase in RECEIVING:
        return end_gap(gaps, now_ns, after.name, "disconnected")
    if _open_gap(gaps, after.name, "disconnected", None) is not None:
        return gaps, None
    if before.connection.phase not in RECEIVING:
        if after.connection.phase in FAILED and is_failure_a_gap(state, before):
            gaps = add_gap(gaps, Gap(after.name, "disconnected", before.connection.since_ns or now_ns))
        return gaps, None
    if after.connection.phase is Phase.CLOSED and after.node is not None and after.node not in state.members:
        return gaps, None  # the monitor disconnected because the member was removed

    # After a timeout or a suspend, the gap starts at the last message.
    is_since_last = after.connection.cause in {Cause.SILENT, Cause.SLEPT}
    since_ns = before.traffic.last_ns if is_since_last and before.traffic.last_ns is not None else now_ns
    return add_gap(gaps, Gap(after.name, "disconnected", since_ns)), None


def is_failure_a_gap(state: ClusterState, observer: ObserverState) -> bool:
    """Return whether a failed attempt to connect to this server counts as a data gap.

    Some server types list their members' addresses, which the monitor then discovers automatically. These addresses
    might never be reachable from the monitor, so for such servers a failure counts only until the member list is known.
    For other server types, it always counts.
    """
    return not (observer.capabilities.lists_servers and state.members)


def is_reported_down(observer: ObserverState) -> bool:
    """Return whether the gateway reports that its node is stopped, in which case no status is expected."""
    return observer.report.stopped is not None


def is_missing_status(observer: ObserverState, now_ns: EpochNs, within_ns: int) -> bool:
    """Return whether a WebSocket status message is expected, but none has arrived in the last `within_ns`.

    No status is expected if the Status topic is off, the connection is not live, or the gateway reports that its node
    is stopped.
    """
    topic = observer.traffic.topics[Topic.STATUS]
    opened_ns = observer.connection.opened_ns
    if not (_expects_status(observer) and topic.requested) or opened_ns is None:
        return False
    return now_ns - max(opened_ns, topic.last_seen_ns or 0, topic.resumed_ns) > within_ns


def _expects_status(observer: ObserverState) -> bool:
    return observer.connection.phase is Phase.LIVE and not is_reported_down(observer)


def missing_status_cause(observer: ObserverState, now_ns: EpochNs) -> Cause:
    """Return why a server's status messages are missing at `now_ns`.

    Returns:
        `RAFT_NOT_ENABLED`, `STATUS_TIMED_OUT`, `STATUS_BY_REST` (statuses arrive only by REST) or `NO_STATUS`.
        `Cause.NONE` if statuses are on time, none are expected, or the member is defragmenting.
    """
    if observer.raft_disabled is not None and _expects_status(observer):
        return Cause.RAFT_NOT_ENABLED
    has_timed_out = observer.freshness.is_stale and observer.report.timed_out is not None
    if not (has_timed_out or is_missing_status(observer, now_ns, observer.stale_after_ns)):
        return Cause.NONE

    measurements = observer.report.measurements
    latest = measurements[-1] if measurements else None
    if latest is not None and latest.is_defragmenting and now_ns - latest.at_ns <= observer.stale_after_ns:
        return Cause.NONE
    if has_timed_out:
        return Cause.STATUS_TIMED_OUT

    last_ns = observer.freshness.last_status_ns
    opened_ns = observer.connection.opened_ns
    has_status = last_ns is not None and opened_ns is not None and last_ns >= opened_ns
    return Cause.STATUS_BY_REST if has_status and not observer.freshness.is_stale else Cause.NO_STATUS
