"""Tests for node card text, which shows only reported values and never guesses their age."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import ObserverState
from helios_desktop.core.cluster.state import ClusterState, NodeState, RoleSpan
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.health import ClusterHealth, Finding, Health, MemberHealth, Reachability
from helios_desktop.core.model.member_report import Capabilities, Measurement, Role, Sourced
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_desktop.core.text.formatting import UNKNOWN, TimeStyle
from helios_desktop.qt.status.card_text import Card, CardValue, cards_of
from helios_protocol.messages import Snapshot
from helios_protocol.timestamps import DAY_NS
from helios_protocol.topics import Topic
from tests.support.fakes import NS, FakeCluster
from tests.support.recordings import NODES, advance_cluster


def leader_values(fake: FakeCluster) -> dict[str, CardValue]:
    state = fake.monitor.state
    return {value.label: value for value in cards_of(state, state.health, fake.now_ns, TimeStyle.UTC)[0].values}


def run(fake: FakeCluster, seconds: int) -> None:
    for _second in range(seconds):
        fake.now_s += 1
        for node in fake.monitor.state.members:
            fake.status(node)
        fake.tick()


def test_pushed_uptime_stays_fresh(live: FakeCluster) -> None:
    """Uptime is shown in a single unit and remains valid until the gateway's next push."""
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    assert leader_values(live)["Uptime"] == CardValue("Uptime", "3\xa0h", priority=4)

    run(live, 40)
    assert not leader_values(live)["Uptime"].is_old


def test_uptime_advances_between_reports(live: FakeCluster) -> None:
    live.frame("node1", "uptime", {"current_uptime": "11s"})
    run(live, 8)
    assert leader_values(live)["Uptime"].text == "19\xa0s"

    live.frame("node1", "uptime", {"current_uptime": "19s"})
    assert leader_values(live)["Uptime"].text == "19\xa0s"


def test_snapshot_age_requires_known_time(fake: FakeCluster) -> None:
    fake.go_live()
    status = {"node_id": "node1", "state": "Leader", "term": 4, "snapshot_last": 900}
    fake.frame("node1", "status", status)
    run(fake, 2)
    assert leader_values(fake)["Last snapshot"].text == "index 900"

    fake.frame("node1", "snapshot", {"index": 950, "term": 4, "size_bytes": 1_000, "duration_ms": 5})
    run(fake, 14)
    assert leader_values(fake)["Last snapshot"].text == "14\xa0s ago"


@pytest.mark.parametrize(("gap_s", "expected"), [(1, "3\xa0h"), (30, UNKNOWN)])
def test_long_connection_gap_discards_uptime(live: FakeCluster, gap_s: int, expected: str) -> None:
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    status = live.monitor.state.observers["node1"].report.status
    assert status is not None

    live.now_s += gap_s
    live.see(replace(status.observation, epoch=2, received_ns=live.now_ns, text=status.observation.text + " "))
    live.tick()

    assert leader_values(live)["Uptime"].text == expected


@pytest.fixture
def state(live: FakeCluster) -> ClusterState:
    """Return the state of a healthy cluster whose follower node2 has just reported its uptime."""
    run(live, 2)
    live.frame("node2", "uptime", {"current_uptime": "3h"})
    run(live, 1)
    return live.monitor.state


def follower_card(state: ClusterState, observer: ObserverState | None = None, later_s: int = 0) -> Card:
    """Return node2's card. If `observer` is given, it replaces all observers."""
    state = state if observer is None else replace(state, observers={"node2": observer})
    return cards_of(state, state.health, state.now_ns + later_s * NS, TimeStyle.UTC)[1]


def stale_labels(card: Card) -> list[str]:
    return [value.label for value in card.values if value.is_old]


def test_values_go_stale_independently(state: ClusterState) -> None:
    """Each value becomes stale when the report that provides it is overdue."""
    push_observer = state.observers["node2"]
    poll_observer = replace(push_observer, capabilities=Capabilities(pushes_changes=False))
    report = replace(
        push_observer.report, measurements=(Measurement(state.now_ns, size_bytes=9),), measured=state.last_tick
    )
    etcd_observer = replace(push_observer, capabilities=Capabilities(has_topics=False), report=report)

    for observer, overdue_labels in (
        (push_observer, []),
        (poll_observer, ["Uptime"]),
        (etcd_observer, ["Uptime", "Database"]),
    ):
        assert stale_labels(follower_card(state, observer)) == []
        assert stale_labels(follower_card(state, observer, later_s=20)) == ["Lag"]
        assert stale_labels(follower_card(state, observer, later_s=40)) == ["Lag", *overdue_labels]

    # The database size is omitted without a measurement, or in a cluster with Helios observers.
    unmeasured_observer = replace(etcd_observer, report=replace(report, measured=None))
    mixed_state = replace(state, observers={**state.observers, "node2": etcd_observer})
    assert follower_card(state, unmeasured_observer).values[-1].label == "Lag"
    assert follower_card(mixed_state).values[-1].label == "Last snapshot"


def test_silent_node_has_stale_values(state: ClusterState) -> None:
    silent_state = replace(
        state, nodes={**state.nodes, "node2": replace(state.nodes["node2"], is_stale=True, lag=None)}
    )

    card = follower_card(silent_state, later_s=3)
    assert card.note == "last status 3\xa0s ago"
    assert stale_labels(card) == ["Term", "Commit", "Applied", "Last snapshot"]
    assert CardValue("Uptime", UNKNOWN, priority=4, is_known=False) in card.values

    # Silence is expected while status updates are turned off.
    unsubscribed_state = replace(silent_state, off_spans=(Gap("", "topic_off", 1, topic=Topic.STATUS),))
    assert follower_card(unsubscribed_state).note == ""
    assert stale_labels(follower_card(unsubscribed_state)) == []

    observer = state.observers["node2"]
    stopped_observer = replace(observer, report=replace(observer.report, stopped=state.last_tick))
    stopped_card = follower_card(unsubscribed_state, stopped_observer)
    assert stopped_card.values[1:] == (
        CardValue("Uptime", UNKNOWN, priority=4, is_known=False),
        CardValue("Last snapshot", UNKNOWN, is_old=True, priority=7, is_known=False),
    )


@pytest.mark.parametrize(
    ("kind", "steady_s", "expected"),
    [
        (Kind.FRAME, 9, "5\xa0s ago"),
        (Kind.FRAME, 2, "index 7"),
        (Kind.FRAME, None, "index 7"),
        (Kind.REST, 9, "index 7"),
    ],
)
def test_snapshot_age_from_index_change(state: ClusterState, kind: Kind, steady_s: int | None, expected: str) -> None:
    """An index change dates a snapshot only if statuses were arriving on time."""
    observer = state.observers["node2"]
    observer = replace(observer, connection=replace(observer.connection, connected_ns=state.now_ns - 9 * NS))
    observation = Observation("node2", 1, state.now_ns - 5 * NS, kind, "")
    report = replace(observer.report, snapshot=Sourced(Snapshot(7), observation))
    freshness = replace(observer.freshness, steady_ns=steady_s and state.now_ns - steady_s * NS)

    assert follower_card(state, replace(observer, report=report, freshness=freshness)).values[-1].text == expected


def test_state_and_finding_per_member() -> None:
    members = (
        MemberHealth("a", Role.LEADER, Reachability.REACHABLE, label="slow"),
        MemberHealth("b", Role.LEARNER, Reachability.REACHABLE, label="catching up"),
        MemberHealth("c", Role.UNKNOWN, Reachability.REACHABLE, label="slow"),
        MemberHealth("d", Role.UNKNOWN, Reachability.UNREACHABLE, since_ns=NS, label="Frozen"),
    )
    findings = (
        Finding(nodes=("a", "b"), text="", label="catching up", detail="9 left", level=Health.HEALTHY),
        Finding(nodes=("a",), text="", label="slow", detail="90 ms"),
    )
    health = ClusterHealth(members={member.id: member for member in members}, findings=findings, leader_since_ns=4 * NS)

    cards = cards_of(
        ClusterState(nodes={name: NodeState(name) for name in "abcde"}), health, 9 * NS, TimeStyle.RELATIVE
    )

    assert [card.state for card in cards] == ["Leader", "Learner", "Unknown", "Unreachable", "Unknown"]
    assert [card.note for card in cards] == ["for 5\xa0s", "", "", "", ""]
    assert [card.cause_parts for card in cards] == [
        ("slow", "90 ms"),
        ("catching up", "9 left"),
        ("slow",),
        ("frozen for 8\xa0s",),
        ("Not monitored",),
    ]
    assert [card.node for card in cards if card.has_problem] == ["a", "c"]
    assert [card.node for card in cards if card.is_past] == ["e"]


def test_leader_commit_ignores_newer_follower(live: FakeCluster) -> None:
    live.wait(1)
    live.status("node2", commit=104_300)

    assert " ".join(leader_values(live)["Commit"].text.split()) == "104,221"


def test_follower_without_commit_index(live: FakeCluster) -> None:
    """The leader's commit index is unaffected."""
    live.frame("node2", "status", {"node_id": "node2", "state": "Follower", "term": 4, "leader": "node1"})
    live.wait(1)

    assert leader_values(live)["Commit"].text.split() == ["104,221"]


def test_leader_without_commit_index(live: FakeCluster) -> None:
    """The follower's commit index is unaffected."""
    live.wait(3)
    live.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 4, "leader": "node1"})
    live.wait(1)

    texts = {value.label: value.text for value in follower_card(live.monitor.state).values}
    assert texts["Commit"].split() == ["104,221"]


@pytest.mark.parametrize(
    ("leaders", "expected"),
    [
        (("node1", "node1"), "Not responding"),
        (("node2", "node2"), "Not responding, leader"),
        (("node2", ""), "Not responding, was leader"),
        (("", ""), "Not responding"),
    ],
)
def test_silent_member_shows_last_leadership(fake: FakeCluster, leaders: tuple[str, str], expected: str) -> None:
    for node in NODES:
        fake.phase(node, Phase.LIVE)

    advance_cluster(fake, 10, leader=leaders[0])
    advance_cluster(fake, 30, leader=leaders[1], nodes=("node1", "node3"))

    assert follower_card(fake.monitor.state).full_state == expected


def test_unknown_role_is_shown_verbatim(live: FakeCluster) -> None:
    live.frame("node2", "status", {"node_id": "node2", "state": "Witness", "term": 4})
    live.wait(1)

    card = follower_card(live.monitor.state)
    assert card.state == "Witness"
    assert not card.is_past


@pytest.mark.parametrize(
    ("age_ns", "note"), [(5 * NS, "since 23:00:00"), (DAY_NS // 2, "for 12\xa0h"), (2 * DAY_NS, "for 2\xa0d")]
)
def test_old_leadership_shows_length_instead_of_time(age_ns: int, note: str) -> None:
    since_ns = DAY_NS - 3_600 * NS
    health = ClusterHealth(
        members={"a": MemberHealth("a", Role.LEADER, Reachability.REACHABLE)}, leader_since_ns=since_ns
    )

    (card,) = cards_of(ClusterState(nodes={"a": NodeState("a")}), health, since_ns + age_ns, TimeStyle.UTC)

    assert card.note == note


def test_brief_prefers_cause_then_note_then_lag() -> None:
    card = Card("a", "dot", "Follower", values=(CardValue("Term", "4"), CardValue("Lag", "7")))

    assert card.brief == "lag 7"
    assert card._replace(note="3 s ago").brief == "3 s ago"
    assert card._replace(note="3 s ago", cause_parts=("slow", "90 ms")).brief == "slow"
    assert card._replace(role=Role.LEADER).brief == ""
    assert card._replace(values=(CardValue("Lag", UNKNOWN, is_known=False),)).brief == ""
    assert card._replace(values=(CardValue("Lag", "7", is_old=True),)).brief == ""


def test_cards_keep_last_known_state(live: FakeCluster) -> None:
    advance_cluster(live, 5)
    advance_cluster(live, 20, nodes=("node1", "node2"))
    for node in NODES:
        live.sent_subscribe(node, frozenset())
    live.wait(12)
    state = live.monitor.state

    cards = cards_of(state, state.health, state.now_ns, TimeStyle.UTC)
    assert [card.state for card in cards] == ["was leader", "was follower", "was not responding"]
    assert [card.symbol for card in cards] == ["star_outline", "dot_outline", "question"]

    cards = cards_of(replace(state, open_incidents=()), state.health, state.now_ns, TimeStyle.UTC)
    assert cards[2].state == "was unreachable"

    # Only node3 fell silent.
    for span, expected in (
        (RoleSpan(Role.FOLLOWER, 4, NS, Reachability.PARTITIONED), "was partitioned"),
        (RoleSpan(Role.LEADER, 3, NS), "Unknown"),  # node1 has led since
        (RoleSpan(None, None, NS), "Unknown"),
    ):
        assert follower_card(replace(state, role_spans={"node2": (span,)})).state == expected


def test_error_replaces_overdue_status(live: FakeCluster) -> None:
    live.wait(1)
    live.frame("node2", "error", {"error": "Disk full"})
    assert follower_card(live.monitor.state).state == "Follower"

    advance_cluster(live, 7, nodes=("node1", "node3"))
    card = follower_card(live.monitor.state)
    assert card.text == "node2: Error 8\xa0s ago, Disk full"
    assert card.has_problem
    assert card.symbol == "warning"
    assert not card.is_past
