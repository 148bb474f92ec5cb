"""Message counts and rates, subscriptions, round trips, lost messages, timeouts and gaps."""

import json
from collections.abc import Callable

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.ingest import connection_stats
from helios_desktop.core.cluster.state import MAX_SPANS
from helios_desktop.core.model.event import ConnectionEvent, Gap, NodeReach
from helios_desktop.core.model.observation import Cause, ConnectionChange, Kind, Phase, connection_observation
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import Malformed, Unknown
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import format_timestamp
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver, go_status_data, three_node_driver, types
from tests.support.spec_messages import UNSUBSCRIBE_FRAME


def test_each_message_is_one_event() -> None:
    driver = ReducerDriver("node1")
    for message_type in ("pong", "custom_metrics", "brand_new"):
        (event,) = driver.frame("node1", message_type, {}, timestamp="2024-01-15T10:30:00Z")
        assert event.type == message_type
        assert event.timestamp == "2024-01-15T10:30:00Z"
        assert event.observer == "node1"
        assert not event.is_derived


def test_malformed_messages_are_counted_and_logged() -> None:
    driver = ReducerDriver("node1")
    for text in ("not json", '{"type":"status","data":5}'):
        (event,) = driver.text("node1", text)
        assert event.type == "malformed"
        assert isinstance(event.body, Malformed)
        assert event.body.raw == text
    assert driver.observer("node1").traffic.malformed == 2
    assert driver.observer("node1").traffic.messages == 2


def test_received_type_with_the_name_of_an_inferred_one_is_kept() -> None:
    driver = three_node_driver()
    (event,) = driver.frame("node1", "leader_lost", {})
    assert isinstance(event.body, Unknown)
    assert driver.state.health.leader == "node1"


def test_state_has_the_time_of_the_last_observation() -> None:
    driver = ReducerDriver()
    clocks_ns = []
    actions: list[Callable[[], object]] = [
        lambda: driver.phase("node1", Phase.LIVE),
        lambda: driver.text("node1", PING_FRAME, Kind.SENT),
        lambda: driver.text("node1", UNSUBSCRIBE_FRAME, Kind.SENT),
        lambda: driver.text("node1", "", Kind.SENT),
        lambda: driver.frame("node1", "pong", None),
        lambda: driver.rest("node1", RestCall.SNAPSHOT, {"has_snapshot": False}),
        lambda: driver.text("node1", "{}", Kind.REST, "GET /elsewhere"),
    ]
    for see in actions:
        driver.now_ns += NS
        see()
        clocks_ns.append(driver.state.now_ns - driver.now_ns)
    assert clocks_ns == [0] * 7


def test_confirmed_subscriptions_end_with_the_connection() -> None:
    driver = three_node_driver()
    assert driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    assert not driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed


def test_ending_a_gap_keeps_the_others() -> None:
    open_gaps = tuple(Gap(node, "disconnected", 5) for node in ("node1", "node2", "node3"))
    ended_gap = replace(open_gaps[1], until_ns=9)
    assert connection_stats.end_gap(open_gaps, 9, "node2", "disconnected") == (
        (open_gaps[0], ended_gap, open_gaps[2]),
        ended_gap,
    )


def test_oldest_ended_gap_is_dropped() -> None:
    open_gaps = tuple(Gap(f"node{number}", "disconnected", number) for number in range(MAX_SPANS))
    new = Gap("node", "disconnected", MAX_SPANS)
    assert connection_stats.add_gap(open_gaps, new) == (*open_gaps[1:], new)
    for at in (0, 7, MAX_SPANS - 1):
        over = (*open_gaps[:at], replace(open_gaps[at], until_ns=at + 1), *open_gaps[at + 1 :])
        assert connection_stats.add_gap(over, new) == (*open_gaps[:at], *open_gaps[at + 1 :], new)


def test_pong_gives_round_trip_and_clock_offset() -> None:
    driver = ReducerDriver("node1")
    driver.text("node1", PING_FRAME, Kind.SENT)
    driver.now_ns += 4_000_000
    stamp = format_timestamp(driver.now_ns - 2_000_000 + 7_000_000)
    driver.text("node1", json.dumps({"type": "pong", "timestamp": stamp}))
    assert driver.observer("node1").traffic.rtt_ns == 4_000_000
    assert driver.observer("node1").traffic.clock_offset_ns == 5_000_000  # half of the round trip can explain the rest
    driver.now_ns += NS  # a pong without a ping
    driver.text("node1", json.dumps({"type": "pong", "timestamp": stamp}))
    assert driver.observer("node1").traffic.rtt_ns == 4_000_000


def test_pong_does_not_match_a_ping_of_the_last_connection() -> None:
    driver = ReducerDriver("node1")
    driver.text("node1", PING_FRAME, Kind.SENT)
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.live("node1")
    driver.frame("node1", "pong", None)
    assert driver.observer("node1").traffic.rtt_ns is None


def test_pong_without_timestamp_gives_only_round_trip() -> None:
    driver = ReducerDriver("node1")
    driver.text("node1", PING_FRAME, Kind.SENT)
    driver.text("node1", '{"type":"pong","timestamp":"noon"}')
    assert driver.observer("node1").traffic.rtt_ns == 0
    assert driver.observer("node1").traffic.clock_offset_ns is None


def test_message_rate_covers_the_last_ten_seconds() -> None:
    driver = ReducerDriver("node1")
    driver.wait(1)
    for _ in range(20):
        driver.frame("node1", "custom_metrics", {})
        driver.frame("node1", "custom_metrics", {})
        driver.wait(1)
        assert driver.observer("node1").traffic.topics[Topic.CUSTOM_METRICS].rate_hz == 2.0  # from the first second
    observer = driver.observer("node1")
    assert observer.traffic.topics[Topic.CUSTOM_METRICS].rate_hz == 2.0
    assert observer.traffic.topics[Topic.STATUS].rate_hz == 0.0
    driver.wait(5)
    assert driver.observer("node1").traffic.topics[Topic.CUSTOM_METRICS].rate_hz == 1.0
    driver.wait(6)
    observer = driver.observer("node1")
    assert observer.traffic.topics[Topic.CUSTOM_METRICS].rate_hz == 0
    driver.wait(1)
    assert driver.observer("node1") is observer
    driver.wait(100)
    driver.frame("node1", "custom_metrics", {})
    driver.wait(1)
    assert driver.observer("node1").traffic.topics[Topic.CUSTOM_METRICS].rate_hz == 0.1


def test_message_rate_is_steady_despite_late_ticks() -> None:
    driver = ReducerDriver("node1")
    rates_hz = []
    for second in range(40):
        if second % 5 == 0:
            driver.frame("node1", "custom_metrics", {})
        driver.now_ns = (START_S + second + 1) * NS + second % 3 * 1_000
        driver.tick()
        rates_hz.append(driver.observer("node1").traffic.topics[Topic.CUSTOM_METRICS].rate_hz)

    assert {round(60 * rate_hz) for rate_hz in rates_hz[10:]} == {12}


def test_subscription_is_confirmed_by_messages_or_their_absence() -> None:
    driver = ReducerDriver("node1")
    assert not driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed
    driver.status("node1")
    assert driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed
    driver.text("node1", subscribe_frame(ALL_TOPICS - {Topic.STATUS}), Kind.SENT)
    off = driver.observer("node1").traffic.topics[Topic.STATUS]
    assert off.requested is False
    assert off.is_confirmed is False
    assert off.requested_ns == driver.now_ns
    driver.wait(9)
    driver.status("node1")
    assert not driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed
    driver.wait(9)
    assert not driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed
    driver.wait(1)
    assert driver.observer("node1").traffic.topics[Topic.STATUS].is_confirmed


def test_unchanged_subscription_keeps_topics_confirmed() -> None:
    driver = ReducerDriver("node1")
    driver.status("node1")
    before = driver.observer("node1").traffic.topics[Topic.STATUS]
    driver.text("node1", subscribe_frame(ALL_TOPICS), Kind.SENT)
    assert driver.observer("node1").traffic.topics[Topic.STATUS] is before


def test_unsubscribe_turns_all_topics_off() -> None:
    driver = three_node_driver()
    driver.text("node1", UNSUBSCRIBE_FRAME, Kind.SENT)
    assert {gap.topic for gap in driver.state.off_spans} == set(Topic)
    assert not any(topic.requested for topic in driver.observer("node1").traffic.topics.values())


def test_disconnecting_begins_a_gap() -> None:
    driver = three_node_driver()
    driver.phase("node1", Phase.CLOSED, Cause.ASKED)
    (gap,) = driver.state.gaps
    assert gap.observer == "node1"
    assert gap.cause == "disconnected"
    assert gap.since_ns == driver.now_ns
    assert gap.until_ns is None


def test_topics_turned_on_together_each_end_their_gap() -> None:
    driver = three_node_driver()
    driver.text("node1", subscribe_frame(ALL_TOPICS - {Topic.LATENCY, Topic.UPTIME}), Kind.SENT)
    driver.wait(1)
    events = driver.text("node1", subscribe_frame(ALL_TOPICS), Kind.SENT)
    ended_topics = [event.body.topic for event in events if isinstance(event.body, Gap)]
    assert ended_topics == [Topic.LATENCY, Topic.UPTIME]


def test_missing_message_is_a_gap_of_unknown_size() -> None:
    driver = ReducerDriver("node1")
    driver.frame("node1", "custom_metrics", {}, boot="a", seq=5, prev=0)
    driver.frame("node1", "custom_metrics", {}, boot="a", seq=9, prev=5)
    since_ns = driver.now_ns
    driver.wait(1)
    message, gap = driver.frame("node1", "custom_metrics", {}, boot="a", seq=20, prev=14)
    assert message.type == "custom_metrics"
    assert gap.body == Gap("node1", "lost", since_ns, driver.now_ns)
    assert gap.is_derived is True
    assert gap.timestamp == ""
    assert driver.state.gaps == (gap.body,)
    assert driver.observer("node1").traffic.lost == 1


@pytest.mark.parametrize("sent_frame", [PING_FRAME, subscribe_frame(ALL_TOPICS)])
def test_missing_message_is_detected_after_a_sent_message(sent_frame: str) -> None:
    driver = ReducerDriver("node1")
    driver.frame("node1", "custom_metrics", {}, boot="a", seq=5, prev=0)
    driver.text("node1", sent_frame, Kind.SENT)
    driver.frame("node1", "custom_metrics", {}, boot="a", seq=9, prev=7)
    assert driver.observer("node1").traffic.lost == 1


def test_gateway_restart_and_reconnect_are_not_lost_messages() -> None:
    driver = ReducerDriver("node1")
    driver.frame("node1", "custom_metrics", {}, boot="a", seq=5, prev=0)
    driver.frame("node1", "custom_metrics", {}, boot="b", seq=2, prev=1)
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.live("node1")
    driver.frame("node1", "custom_metrics", {}, boot="b", seq=90, prev=80)
    assert driver.observer("node1").traffic.lost == 0
    assert [gap.cause for gap in driver.state.gaps] == ["disconnected"]


def test_lost_connection_is_a_gap_and_an_event_when_it_ends() -> None:
    driver = three_node_driver()
    driver.wait(1)
    (loss,) = driver.phase("node2", Phase.BACKOFF, Cause.SERVER_CLOSED, 1)
    assert loss.type == "connection_lost"
    assert loss.body == ConnectionEvent(Phase.BACKOFF, Cause.SERVER_CLOSED, "", 1, None)
    since_ns = driver.now_ns
    assert driver.state.gaps == (Gap("node2", "disconnected", since_ns),)
    assert driver.node("node2").is_stale
    driver.wait(4)
    events = driver.live("node2")
    assert types(events) == ["connection", "connection", "gap"]
    assert driver.state.gaps == (Gap("node2", "disconnected", since_ns, driver.now_ns),)


def test_gap_after_a_timeout_begins_with_the_last_message() -> None:
    driver = three_node_driver()
    last_ns = driver.now_ns
    driver.wait(30)
    driver.phase("node2", Phase.BACKOFF, Cause.SILENT)
    assert driver.state.gaps[-1].since_ns == last_ns


def test_first_connection_is_a_gap_only_if_it_fails() -> None:
    driver = ReducerDriver("node2")
    driver.phase("node1", Phase.BACKOFF, Cause.REFUSED)
    driver.wait(3)
    driver.live("node1")
    assert [(gap.observer, gap.until_ns) for gap in driver.state.gaps] == [("node1", driver.now_ns)]


def test_connection_state_keeps_its_login_path() -> None:
    driver = ReducerDriver()
    first = ConnectionChange(Phase.BACKOFF, Cause.REFUSED, "no", 3, 7 * NS, 8 * NS, "/login")
    retry = ConnectionChange(Phase.BACKOFF, Cause.REFUSED, "no", 4, 9 * NS)
    since_ns = driver.now_ns
    for change in (first, retry):
        (event,) = driver.see(connection_observation("node1", 1, driver.now_ns, change))
        assert event.body == ConnectionEvent(change.phase, change.cause, "no", change.attempt, change.retry_at_ns)
        observer = driver.observer("node1")
        assert observer.connection.phase == Phase.BACKOFF
        assert observer.connection.cause == Cause.REFUSED
        assert observer.connection.detail == "no"
        assert observer.connection.attempt == change.attempt
        assert observer.connection.retry_at_ns == change.retry_at_ns
        assert observer.connection.token_expires_at_ns == change.token_expires_at_ns
        assert observer.connection.login_path == "/login"
        assert observer.connection.since_ns == since_ns
        driver.now_ns += NS


def test_connection_name_identifies_node_until_status() -> None:
    driver = ReducerDriver()
    events = [driver.live("node1")[0]]
    driver.status("node1", "Leader")
    events += [driver.live(observer)[0] for observer in ("node3", "gateway")]
    assert [(event.node, event.timestamp) for event in events] == [("", ""), ("node3", ""), ("", "")]


def test_connection_after_polling_makes_nothing_stale() -> None:
    driver = ReducerDriver()
    driver.phase("node1", Phase.POLLING, Cause.SOCKET_BLOCKED)
    driver.rest("node1", RestCall.STATUS, go_status_data("node1", "Leader", 3, 5, THREE))
    driver.phase("node1", Phase.LIVE)
    assert not driver.node("node1").is_stale


def test_connection_events_only_for_changes() -> None:
    driver = ReducerDriver()
    assert types(driver.phase("node1", Phase.CONNECTING)) == ["connection"]
    assert driver.phase("node1", Phase.CONNECTING) == ()
    assert types(driver.phase("node1", Phase.BACKOFF, Cause.TIMEOUT, 1)) == ["connection_failed"]
    assert types(driver.phase("node1", Phase.REJECTED, Cause.NOT_ADMIN)) == ["connection_rejected"]


def test_two_missing_statuses_are_a_status_timeout() -> None:
    driver = three_node_driver()
    driver.wait(5)
    driver.beat()
    since_ns = driver.now_ns
    assert driver.wait(11) == ()
    for node in ("node1", "node3"):
        driver.status(node, "Leader" if node == "node1" else "Follower")
    silent, _incident = driver.wait(1)
    assert silent.type == "status_timeout"
    assert silent.node == "node2"
    assert silent.timestamp == ""
    assert silent.body == NodeReach("node2", "no status for 12\xa0s", since_ns)
    assert [observation.kind for observation in silent.evidence] == [Kind.FRAME, Kind.TICK]
    assert driver.observer("node2").freshness.is_stale
    assert driver.node("node2").is_stale
    assert not driver.node("node1").is_stale
    driver.wait(5)
    _status, recovery, *_others = driver.status("node2")
    assert recovery.type == "status_resumed"
    assert recovery.after_ns == since_ns
    assert recovery.body == NodeReach("node2", "a status arrived", since_ns)
    assert not driver.node("node2").is_stale


def test_no_status_timeout_without_a_subscription() -> None:
    driver = three_node_driver()
    for node in ("node1", "node2", "node3"):
        driver.text(node, subscribe_frame(ALL_TOPICS - {Topic.STATUS}), Kind.SENT)
    assert driver.wait(20) == ()
    assert driver.observer("node2").freshness.is_stale


def test_token_refresh_is_not_an_event() -> None:
    driver = three_node_driver()
    text = '{"phase":"live","token_expires_at_ns":5}'
    assert driver.text("node1", text, Kind.CONNECTION) == ()
    assert driver.observer("node1").connection.token_expires_at_ns == 5


def test_invalid_connection_change_is_ignored() -> None:
    driver = three_node_driver()
    before = driver.state
    for kind in (Kind.CONNECTION, Kind.SENT, Kind.REST):
        driver.now_ns += NS
        assert driver.text("node1", "{", kind, "GET /nowhere") == ()
        assert driver.state.now_ns == driver.now_ns
    assert driver.observer("node1").report is before.observers["node1"].report
    assert driver.observer("node1").connection.phase is Phase.LIVE
