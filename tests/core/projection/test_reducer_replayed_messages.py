"""Messages that a gateway replays after a reconnect, and values that a gap can make outdated."""

from itertools import permutations
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.journal.events import event_columns
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.node_values import NODE_VALUES, NodeContext
from helios_desktop.core.timeline.change_text import describe_change
from helios_protocol.endpoints import RestCall
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import format_timestamp
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.support.reducer_driver import NS, THREE, ReducerDriver, go_status_data, types

SNAPSHOT = {"index": 90, "term": 1, "size_bytes": 1_000, "duration_ms": 5}
PUSHED = {
    "state_change": {"old_state": "Follower", "new_state": "Leader", "term": 2},
    "peer_change": {"event_type": "added", "peer_id": "node4", "peer_address": "node4:7000"},
    "snapshot": SNAPSHOT,
    "error": {"error": "disk full"},
}


class Gateway(ReducerDriver):
    """A gateway that numbers its messages, and whose clock is `skew_s` ahead."""

    def __init__(self, skew_s: int = 0) -> None:
        super().__init__("node1")
        self.skew_s = skew_s
        self.seq = 0
        self.send_status(term=1)
        self.pong()
        self.wait(1)

    def send(self, message_type: str, data: Any, age_s: int = 0) -> tuple[Event, ...]:
        """Send the next message, which was created `age_s` ago."""
        self.seq += 1
        timestamp = format_timestamp(self.now_ns + (self.skew_s - age_s) * NS)
        return self.frame("node1", message_type, data, timestamp=timestamp, boot="a", seq=self.seq, prev=self.seq - 1)

    def send_status(self, term: int, age_s: int = 0, **fields: Any) -> tuple[Event, ...]:
        """Send a follower's status."""
        data = {"node_id": "node1", "state": "Follower", "term": term, "commit_index": 100 * term, "leader": "node2"}
        return self.send("status", data | {"peers": ["node2", "node3"]} | fields, age_s)

    def pong(self) -> tuple[Event, ...]:
        """Answer a ping, which also ends a replay."""
        self.text("node1", PING_FRAME, Kind.SENT)
        return self.send("pong", None)

    def disconnect(self, seconds: int = 60) -> None:
        """Close the connection, and wait."""
        self.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
        self.wait(seconds)

    def last_snapshot(self) -> str:
        """Return the card's text for the last snapshot."""
        value = next(value for value in NODE_VALUES if value.label == "Last snapshot")
        return value.text(NodeContext("node1", self.state, self.state.health, self.now_ns)).replace("\xa0", " ")


@pytest.mark.parametrize("skew_s", [-3600, 0, 3600])
@pytest.mark.parametrize(("message_type", "data"), PUSHED.items())
def test_replayed_event_is_marked(message_type: str, data: Any, skew_s: int) -> None:
    gateway = Gateway(skew_s)
    gateway.disconnect()
    gateway.live("node1")

    event = next(event for event in gateway.send(message_type, data, age_s=45) if event.type == message_type)

    assert event.after_ns == gateway.now_ns - 45 * NS
    assert summary(event).endswith("(first seen)")
    assert " ".join(describe_change(event)[:2]).count("(first seen)") == 1
    assert event_columns(0, 0, event).event() == event


@pytest.mark.parametrize("order", list(permutations(["tick", "status", "event"])), ids="-".join)
@pytest.mark.parametrize(("message_type", "data"), PUSHED.items())
def test_event_queued_during_a_sleep_is_marked(message_type: str, data: Any, order: tuple[str, ...]) -> None:
    gateway = Gateway()
    asleep_ns = gateway.now_ns
    gateway.now_ns += 30 * NS

    for step in order:
        gateway.now_ns += NS // 100
        if step == "tick":
            gateway.tick()
        elif step == "status":
            gateway.send_status(term=1, age_s=25)
        else:
            gateway.send(message_type, data, age_s=20)

    event = next(event for event in gateway.events if event.type == message_type)
    assert event.after_ns == asleep_ns
    assert summary(event).endswith("(while not monitored)")


def test_changes_between_queued_statuses_are_marked() -> None:
    gateway = Gateway()
    gateway.now_ns += 30 * NS
    gateway.send_status(term=1, age_s=25)
    gateway.now_ns += NS // 100

    events = gateway.send_status(term=2, age_s=20, leader="node3")

    assert {event.type for event in events if event.follows_gap} == {"term_change", "leader_change"}


def test_queued_first_election_stays_an_election() -> None:
    gateway = ReducerDriver("node1")
    for gap_s in (5, 5, 30):
        gateway.status("node1", "Candidate", leader=None)
        gateway.wait(1)
        gateway.now_ns += gap_s * NS
    gateway.status("node1", "Candidate", leader=None)
    gateway.now_ns += NS // 100
    gateway.status("node1", "Leader", term=2)

    (event,) = (event for event in gateway.events if event.type == "leader_change")
    assert describe_change(event)[:2] == ("node1 became leader,", "term 2 (while not monitored)")


@pytest.mark.parametrize("late_s", [0, 8])
def test_queued_snapshot_has_no_age(late_s: int) -> None:
    gateway = Gateway()
    gateway.now_ns += 30 * NS
    gateway.tick()
    gateway.wait(late_s)
    gateway.send("snapshot", SNAPSHOT, age_s=25)
    gateway.send_status(term=1)
    assert gateway.last_snapshot() == "index 90"

    gateway.phase("node1", Phase.BACKOFF, Cause.SLEPT)
    gateway.live("node1")
    gateway.seq += 10
    gateway.send_status(term=1)
    (event,) = gateway.send("snapshot", SNAPSHOT | {"index": 95})
    gateway.wait(2)
    assert not event.follows_gap
    assert gateway.last_snapshot() == "2 s ago"


def test_new_event_during_a_replay_is_not_marked() -> None:
    gateway = Gateway()
    gateway.disconnect()
    gateway.live("node1")
    gateway.send_status(term=1, age_s=50)

    assert [event.follows_gap for event in gateway.send("snapshot", SNAPSHOT)] == [False]


def test_changes_between_replayed_statuses_are_marked() -> None:
    gateway = Gateway()
    gateway.disconnect()
    gateway.live("node1")
    gateway.send_status(term=1, age_s=55)
    gateway.send_status(term=2, age_s=50, leader="node3")
    gateway.send_status(term=2, leader="node3")
    gateway.pong()

    changes = [event for event in gateway.events if event.at_ns == gateway.now_ns and event.type.endswith("_change")]
    assert {(event.type, event.follows_gap, event.after_ns) for event in changes} == {
        ("term_change", True, None),
        ("leader_change", True, None),
    }


@pytest.mark.slow
@given(st.permutations(["rest", "live", "message", "message", "message"]), st.sampled_from([-3600, 0, 3600]))
def test_replay_never_replaces_a_newer_response(order: list[str], skew_s: int) -> None:
    gateway = Gateway(skew_s)
    gateway.disconnect()
    missed = [(1, 50), (2, 30), (3, 10)]
    terms = []

    for step in order:
        gateway.now_ns += NS // 100
        if step == "rest":
            gateway.rest("node1", RestCall.STATUS, go_status_data("node1", "Follower", 4, 400, THREE))
        elif gateway.epochs["node1"] == 1:
            gateway.live("node1")
        else:
            gateway.send_status(*missed.pop(0))
        terms.append(gateway.observer("node1").report.latest_term or 0)
    gateway.now_ns += NS
    gateway.send_status(term=5)

    assert terms == sorted(terms)
    assert gateway.state.term == 5
    assert "cluster_reset" not in types(gateway.events)
    assert not gateway.state.data_losses


def interrupt(gateway: Gateway, gap: str) -> None:
    if gap == "sleep":
        gateway.now_ns += 60 * NS
        gateway.tick()
    elif gap == "connection":
        gateway.disconnect()
        gateway.live("node1")
        gateway.seq += 10
    elif gap == "subscription":
        gateway.text("node1", subscribe_frame(ALL_TOPICS - {Topic.SNAPSHOT}), Kind.SENT)
        gateway.wait(60)
        gateway.text("node1", subscribe_frame(ALL_TOPICS), Kind.SENT)
    else:
        gateway.wait(60)
        gateway.seq += 10


@pytest.mark.parametrize("gap", ["sleep", "connection", "subscription", "dropped"])
def test_snapshot_has_no_age_after_a_gap(gap: str) -> None:
    gateway = Gateway()
    gateway.send("snapshot", SNAPSHOT)

    interrupt(gateway, gap)
    gateway.send_status(term=1)
    assert gateway.last_snapshot() == "index 90"

    gateway.send_status(term=1, snapshot_last=90)
    assert gateway.last_snapshot() == "1 min ago"

    gateway.wait(12)
    gateway.send("snapshot", SNAPSHOT | {"index": 95})
    gateway.wait(2)
    assert gateway.last_snapshot() == "2 s ago"


@pytest.mark.parametrize("sleep_s", [0, 60])
def test_replayed_snapshot_has_its_true_age(sleep_s: int) -> None:
    gateway = Gateway(skew_s=3600)
    gateway.disconnect()
    gateway.now_ns += sleep_s * NS
    gateway.live("node1")

    gateway.send("snapshot", SNAPSHOT, age_s=45)

    assert gateway.last_snapshot() == "45 s ago"
