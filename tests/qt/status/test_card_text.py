"""The values of a card: only what the source reports, and no age that is a guess."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.state import ClusterState, NodeState, ObserverState
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.formatting import UNKNOWN, TimeStyle
from helios_desktop.core.model.health import ClusterHealth, Finding, Health, MemberHealth, Reachability
from helios_desktop.core.model.member_report import Capabilities, Measurement, Role, Sourced
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_desktop.qt.status.card_text import Card, CardValue, cards_of
from helios_protocol.messages import Snapshot
from helios_protocol.topics import Topic
from tests.support.fakes import NS, FakeCluster
from tests.support.recordings import NODES, go_on


def values_of(fake: FakeCluster) -> dict[str, CardValue]:
    state = fake.monitor.state
    return {value.label: value for value in cards_of(state, state.health, fake.now_ns, TimeStyle.UTC)[0].values}


def run(fake: FakeCluster, seconds: int) -> None:
    for _second in range(seconds):
        fake.now_s += 1
        for node in fake.monitor.state.members:
            fake.status(node)
        fake.tick()


def test_uptime_has_one_unit_and_is_valid_until_the_gateway_pushes_the_next(live: FakeCluster) -> None:
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    assert values_of(live)["Uptime"] == CardValue("Uptime", "3\xa0h", priority=4)
    run(live, 40)
    assert not values_of(live)["Uptime"].is_old


def test_uptime_counts_on_between_two_reports(live: FakeCluster) -> None:
    live.frame("node1", "uptime", {"current_uptime": "11s"})
    run(live, 8)
    assert values_of(live)["Uptime"].text == "19\xa0s"
    live.frame("node1", "uptime", {"current_uptime": "19s"})
    assert values_of(live)["Uptime"].text == "19\xa0s"


def test_snapshot_has_an_age_only_if_it_is_known_when_it_was_taken(fake: FakeCluster) -> None:
    fake.go_live()
    status = {"node_id": "node1", "state": "Leader", "term": 4, "snapshot_last": 900}
    fake.frame("node1", "status", status)
    run(fake, 2)
    assert values_of(fake)["Last snapshot"].text == "index 900"
    fake.frame("node1", "snapshot", {"index": 950, "term": 4, "size_bytes": 1_000, "duration_ms": 5})
    run(fake, 14)
    assert values_of(fake)["Last snapshot"].text == "14\xa0s ago"


@pytest.mark.parametrize(("gap_s", "shown"), [(1, "3\xa0h"), (30, UNKNOWN)])
def test_uptime_from_before_a_long_gap_in_the_connection_is_not_shown(
    live: FakeCluster, gap_s: int, shown: str
) -> None:
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    status = live.monitor.state.observers["node1"].report.status
    assert status is not None
    live.now_s += gap_s
    live.see(replace(status.observation, epoch=2, received_ns=live.now_ns, text=status.observation.text + " "))
    live.tick()
    assert values_of(live)["Uptime"].text == shown


@pytest.fixture
def state(live: FakeCluster) -> ClusterState:
    """Give a healthy cluster in which the follower node2 has just reported its uptime."""
    run(live, 2)
    live.frame("node2", "uptime", {"current_uptime": "3h"})
    run(live, 1)
    return live.monitor.state


def follower(state: ClusterState, observer: ObserverState | None = None, later_s: int = 0) -> Card:
    """Return the card of node2, if wanted with `observer` as the only one."""
    state = state if observer is None else replace(state, observers={"node2": observer})
    return cards_of(state, state.health, state.now_ns + later_s * NS, TimeStyle.UTC)[1]


def old_labels(card: Card) -> list[str]:
    return [value.label for value in card.values if value.is_old]


def test_each_value_gets_old_when_its_own_report_is_overdue(state: ClusterState) -> None:
    pushed = state.observers["node2"]
    polled = replace(pushed, capabilities=Capabilities(pushes_changes=False))
    report = replace(pushed.report, measurements=(Measurement(state.now_ns, size_bytes=9),), measured=state.last_tick)
    etcd = replace(pushed, capabilities=Capabilities(has_topics=False), report=report)
    for observer, overdue in ((pushed, []), (polled, ["Uptime"]), (etcd, ["Uptime", "Database"])):
        assert [old_labels(follower(state, observer, later_s)) for later_s in (0, 20, 40)] == [
            [],
            ["Lag"],
            ["Lag", *overdue],
        ]
    assert follower(state, replace(etcd, report=replace(report, measured=None))).values[-1].label == "Lag"
    assert follower(replace(state, observers={**state.observers, "node2": etcd})).values[-1].label == "Last snapshot"

    silent = replace(state, nodes={**state.nodes, "node2": replace(state.nodes["node2"], is_stale=True, lag=None)})
    card = follower(silent, later_s=3)
    assert card.note == "last status 3\xa0s ago"
    assert old_labels(card) == ["Term", "Commit", "Applied", "Last snapshot"]
    assert CardValue("Uptime", UNKNOWN, priority=4) in card.values
    off = replace(silent, off_spans=(Gap("", "topic_off", 1, topic=Topic.STATUS),))
    assert follower(off).note == ""
    assert old_labels(follower(off)) == []
    stopped = follower(off, replace(pushed, report=replace(pushed.report, stopped=state.last_tick)))
    assert stopped.values[1:] == (
        CardValue("Uptime", UNKNOWN, priority=4),
        CardValue("Last snapshot", UNKNOWN, is_old=True, priority=7),
    )


@pytest.mark.parametrize(
    ("kind", "steady_s", "shown"),
    [
        (Kind.FRAME, 9, "5\xa0s ago"),
        (Kind.FRAME, 2, "index 7"),
        (Kind.FRAME, None, "index 7"),
        (Kind.REST, 9, "index 7"),
    ],
)
def test_snapshot_is_new_if_its_index_changed_while_statuses_were_timely(
    state: ClusterState, kind: Kind, steady_s: int | None, shown: str
) -> None:
    observer = state.observers["node2"]
    seen = Observation("node2", 1, state.now_ns - 5 * NS, kind, "")
    report = replace(observer.report, snapshot=Sourced(Snapshot(7), seen))
    freshness = replace(observer.freshness, steady_ns=steady_s and state.now_ns - steady_s * NS)
    assert follower(state, replace(observer, report=report, freshness=freshness)).values[-1].text == shown


def test_each_member_has_its_own_state_and_finding() -> None:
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
    assert [(card.state, card.note, card.cause_parts, card.has_problem, card.is_past) for card in cards] == [
        ("Leader", "for 5\xa0s", ("slow", "90 ms"), True, False),
        ("Learner", "", ("catching up", "9 left"), False, False),
        ("Unknown", "", ("slow",), True, False),
        ("Unreachable", "", ("frozen for 8\xa0s",), False, False),
        ("Unknown", "", ("Not monitored",), False, True),
    ]


def test_leader_keeps_its_own_index_beside_a_later_report_of_a_follower(live: FakeCluster) -> None:
    live.wait(1)
    live.status("node2", commit=104_300)
    assert " ".join(values_of(live)["Commit"].text.split()) == "104 221"


def test_member_without_a_commit_index_does_not_change_that_of_the_leader(live: FakeCluster) -> None:
    live.frame("node2", "status", {"node_id": "node2", "state": "Follower", "term": 4, "leader": "node1"})
    live.wait(1)
    assert values_of(live)["Commit"].text.split() == ["104", "221"]


def test_leader_without_a_commit_index_does_not_change_that_of_a_follower(live: FakeCluster) -> None:
    live.wait(3)
    live.frame("node1", "status", {"node_id": "node1", "state": "Leader", "term": 4, "leader": "node1"})
    live.wait(1)
    shown = {value.label: value.text for value in follower(live.monitor.state).values}
    assert shown["Commit"].split() == ["104", "221"]


@pytest.mark.parametrize(
    ("leaders", "shown"),
    [
        (("node1", "node1"), "Not responding"),
        (("node2", "node2"), "Not responding, leader"),
        (("node2", ""), "Not responding, was leader"),
        (("", ""), "Not responding"),
    ],
)
def test_card_of_a_silent_member_says_if_it_is_the_last_leader(
    fake: FakeCluster, leaders: tuple[str, str], shown: str
) -> None:
    for node in NODES:
        fake.phase(node, Phase.LIVE)
    go_on(fake, 10, leader=leaders[0])
    go_on(fake, 30, leader=leaders[1], nodes=("node1", "node3"))
    assert follower(fake.monitor.state).state == shown


def test_unknown_role_is_shown_as_its_server_wrote_it(live: FakeCluster) -> None:
    live.frame("node2", "status", {"node_id": "node2", "state": "Witness", "term": 4})
    live.wait(1)
    card = follower(live.monitor.state)
    assert card.state == "Witness"
    assert card.is_past is False
