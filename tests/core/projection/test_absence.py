"""What the comparison after a sleep or a launch claims."""

from collections.abc import Callable
from dataclasses import dataclass, field

import pytest

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.model.absence import Absence, Process, Readings
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.monitor.clock import shifted
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver

NIGHT_S = 20 * 3_600


@dataclass
class Cluster:
    """Nodes that report every 2 s. All attributes are what they report next."""

    watched: tuple[str, ...] = ("node1",)
    term: int = 9
    leader: str | None = "node1"
    members: tuple[str, ...] = THREE
    latency_ms: float = 2.9
    sessions: dict[str, int] = field(default_factory=lambda: dict.fromkeys(THREE, 5))
    started_s: dict[str, int] = field(default_factory=lambda: dict.fromkeys(THREE, START_S - 600))

    def __post_init__(self) -> None:
        self.driver = ReducerDriver(*self.watched)
        self.run(6)

    def status(self, node: str, address: str = "") -> None:
        """Send one node's status."""
        role = "Leader" if node == self.leader else "Follower"
        role = role if self.leader else "Candidate"
        self.driver.status(address or node, role, self.term, leader=self.leader, members=self.members, node=node)

    def run(self, seconds: int = 14, *, only: tuple[str, ...] = (), prefix: str = "") -> None:
        """Send all routine messages. `prefix` is put before each address."""
        for _ in range(seconds // 2):
            for node in only or self.watched:
                self.status(node, prefix + node)
                stats = {"count": 10, "avg_value_ms": self.latency_ms, "min_value_ms": 1, "max_value_ms": 99}
                self.driver.frame(prefix + node, "latency", {"aggregated": {"append_entries": stats}})
                if node in self.sessions:
                    uptime = f"{self.driver.now_ns // NS - self.started_s[node]}s"
                    data = {"current_uptime": uptime, "total_sessions": self.sessions[node], "total_uptime": uptime}
                    self.driver.frame(prefix + node, "uptime", data)
            self.driver.wait(2)

    def relaunch(self, away_s: float = NIGHT_S) -> None:
        """Quit, and launch again."""
        self.driver.relaunch(*self.watched, away_s=away_s)

    def sleep(self) -> None:
        """Sleep for a night, which closes every connection."""
        self.driver.now_ns += NIGHT_S * NS
        self.driver.tick()
        for node in self.watched:
            self.driver.phase(node, Phase.BACKOFF, Cause.SLEPT, attempt=1)
        self.driver.live(*self.watched)

    def restart(self, node: str, *, ago_s: int = 3_600, times: int = 1) -> None:
        """Give a node a new process."""
        self.started_s[node] = self.driver.now_ns // NS - ago_s
        self.sessions[node] += times

    @property
    def absences(self) -> list[Absence]:
        """The comparisons so far."""
        return [event.body for event in self.driver.events if isinstance(event.body, Absence)]

    @property
    def summary(self) -> str:
        """The only comparison's sentence, with plain spaces."""
        (absence,) = self.absences
        return absence.summary("").replace("\xa0", " ")


@pytest.mark.parametrize("leave", [Cluster.relaunch, Cluster.sleep])
def test_all_changes_in_one_sentence(leave: Callable[[Cluster], None]) -> None:
    cluster = Cluster()

    leave(cluster)
    cluster.restart("node1", times=2)
    cluster.term = 14
    cluster.members = THREE[:2]
    cluster.latency_ms = 10
    cluster.run()

    assert cluster.summary == "Meanwhile: node1 restarted twice, term 9 → 14, node3 left, avg latency 2.9 ms → 10 ms."
    record = cluster.absences[0].record()
    assert record["restarts"] == {"node1": {"count": 2, "exact": True}}
    assert record["latency_ms"] == [2.9, 10]
    assert record["latency_statistic"] == "avg"


@pytest.mark.parametrize("away_s", [1, NIGHT_S])
def test_calm_absence_names_what_was_compared(away_s: int) -> None:
    cluster = Cluster()

    cluster.relaunch(away_s)
    cluster.run()

    assert cluster.summary == "Same term and members, no restart of node1, avg latency 2.9 ms → 2.9 ms."


def test_old_session_count_is_not_compared() -> None:
    cluster = Cluster()
    for _ in range(40):
        cluster.status("node1")
        cluster.driver.wait(2)

    cluster.relaunch()
    cluster.restart("node1", times=2)
    cluster.run()

    assert cluster.summary == "Meanwhile: node1 restarted at least once."


@pytest.mark.parametrize(("peers", "members"), [({"peers": []}, ("node1",)), ({}, ())])
def test_members_are_compared_only_if_listed(peers: dict[str, list[str]], members: tuple[str, ...]) -> None:
    driver = ReducerDriver("node1")
    status = {"node_id": "node1", "state": "Leader", "term": 9, "commit_index": 100}
    driver.frame("node1", "status", status | {"peers": []})

    driver.relaunch("node1", "added", away_s=NIGHT_S)
    driver.frame("added", "status", status | peers)

    assert driver.state.absence.after.members == members


def test_topics_that_are_off_are_not_awaited() -> None:
    cluster = Cluster()

    cluster.relaunch()
    cluster.driver.text("node1", '{"type": "subscribe", "data": {"status": true}}', Kind.SENT)
    cluster.status("node1")
    cluster.driver.wait(2)

    assert cluster.summary == "Same term and members."


@pytest.mark.parametrize("delay_s", [0.3, 4])
def test_changes_after_the_return_are_left_out(delay_s: float) -> None:
    cluster = Cluster(THREE)

    cluster.relaunch()
    cluster.status("node1")
    cluster.driver.wait(delay_s)
    cluster.term = 10
    cluster.leader = "node2"
    cluster.members = (*THREE, "node4")
    cluster.restart("node3", ago_s=-1)
    cluster.latency_ms = 30
    cluster.run(2, only=("node1", "node2"))
    cluster.run(40)

    (absence,) = cluster.absences
    assert absence.changes == ""
    assert "node3" not in absence.restarts


def test_latency_that_rises_after_the_return_is_left_out() -> None:
    cluster = Cluster()

    cluster.relaunch()
    cluster.run(2)
    cluster.latency_ms = 30
    cluster.run()

    assert cluster.summary.endswith("no restart of node1, avg latency 2.9 ms → 2.9 ms.")


@pytest.mark.parametrize(("delay_s", "term"), [(0.2, 14), (3, None)])
def test_node_that_is_behind_does_not_prove_the_same_term(delay_s: float, term: int | None) -> None:
    cluster = Cluster(THREE)

    cluster.relaunch()
    cluster.status("node1")
    cluster.driver.wait(delay_s)
    cluster.term = 14
    cluster.leader = "node2"
    cluster.run(40, only=("node2", "node3"))

    assert cluster.absences[0].after.term == term


def test_node_that_is_down_is_not_compared() -> None:
    cluster = Cluster(THREE)

    cluster.relaunch()
    cluster.run(only=THREE[:2])

    assert cluster.summary == "Meanwhile: no status from node3."
    assert cluster.absences[0].compared.startswith("same term and members, no restart of node1 and node2,")


def test_leaderless_morning() -> None:
    cluster = Cluster()

    cluster.relaunch()
    cluster.term = 40
    cluster.leader = None
    cluster.run(4)

    assert cluster.summary == "Meanwhile: term 9 → 40."


def test_second_sleep_does_not_absorb_what_was_watched() -> None:
    cluster = Cluster()

    cluster.sleep()
    cluster.term = 14
    cluster.run(2)
    cluster.term = 15
    cluster.status("node1")
    cluster.sleep()
    cluster.term = 17
    cluster.run()

    assert [absence.changes for absence in cluster.absences] == ["term 9 → 14", "term 15 → 17"]


def test_waking_without_a_status_continues_the_absence() -> None:
    cluster = Cluster()

    cluster.relaunch()
    cluster.driver.wait(5)
    cluster.relaunch()
    cluster.run()

    (absence,) = cluster.absences
    assert absence.until_ns - absence.since_ns > 2 * NIGHT_S * NS


def test_backlog_is_not_taken_for_the_return() -> None:
    cluster = Cluster()

    cluster.driver.now_ns += NIGHT_S * NS
    cluster.status("node1")
    cluster.driver.frame("node1", "uptime", {"current_uptime": "608s", "total_sessions": 5, "total_uptime": "608s"})
    cluster.term = 14
    cluster.run()

    assert cluster.summary == "Meanwhile: term 9 → 14."
    assert cluster.absences[0].restarts == {"node1": 0}


def test_edited_address_is_compared_by_node() -> None:
    cluster = Cluster()

    cluster.driver.relaunch("new-node1", away_s=NIGHT_S)
    cluster.restart("node1")
    cluster.run(prefix="new-")

    assert cluster.summary == "Meanwhile: node1 restarted once."


@pytest.mark.parametrize("leave", [Cluster.relaunch, Cluster.sleep])
@pytest.mark.parametrize("is_simulated", [False, True])
def test_other_cluster_is_not_compared(leave: Callable[[Cluster], None], is_simulated: bool) -> None:
    cluster = Cluster()
    node, *peers = THREE if is_simulated else ("a", "b", "c")
    status = {"node_id": node, "state": "Leader", "term": 20, "commit_index": 900, "leader": node, "peers": peers}

    leave(cluster)
    assert cluster.driver.state.absence is not None
    for _ in range(8):
        cluster.driver.frame("node1", "status", status, simulated=is_simulated)
        cluster.driver.wait(2)

    assert cluster.driver.state.absence is None
    assert cluster.absences == []


def test_term_that_fell() -> None:
    cluster = Cluster()

    cluster.sleep()
    cluster.term = 2
    cluster.run()

    assert cluster.summary == "Meanwhile: term fell from 9 to 2."


def test_missing_node_with_the_highest_term_is_no_fall() -> None:
    cluster = Cluster(THREE)
    cluster.driver.status("node3", "Candidate", term=50, leader=None)

    cluster.sleep()
    cluster.run(only=THREE[:2])

    assert cluster.summary == "Meanwhile: no status from node3."


def test_clock_set_forward_between_runs_is_no_restart() -> None:
    cluster = Cluster()

    cluster.relaunch()
    cluster.started_s["node1"] += 3_600
    cluster.run()

    assert cluster.summary.startswith("Same term and members, avg latency")


def test_comparison_survives_a_checkpoint_and_a_clock_change() -> None:
    cluster = Cluster()
    cluster.relaunch()
    cluster.restart("node1")
    cluster.run(2)

    cluster.driver.state = shifted(restore(store(cluster.driver.state)), -7_200 * NS)
    cluster.driver.now_ns -= 7_200 * NS
    cluster.started_s["node1"] -= 7_200
    cluster.run()

    assert cluster.summary == "Meanwhile: node1 restarted once."


def test_many_restart_counts_share_one_phrase() -> None:
    nodes = [f"n{number}" for number in range(1, 51)]
    before = Readings(processes={node: Process(NS, 9 * NS, 1) for node in nodes})
    after = Readings(processes={node: Process(50 * NS, NS, count) for count, node in enumerate(nodes, 2)})

    assert Absence(10 * NS, before, 60 * NS, after).changes == "n1, n2, n3 and 47 more restarted at least once"


@pytest.mark.parametrize("leave", [Cluster.relaunch, Cluster.sleep])
@pytest.mark.parametrize(
    ("cause", "changes"),
    [
        (None, "no status from node2"),
        (Cause.REFUSED, "no status from node2"),
        (Cause.TIMEOUT, "no status from node2"),
        (Cause.TLS, ""),
    ],
)
def test_node_that_has_not_come_back(leave: Callable[[Cluster], None], cause: Cause | None, changes: str) -> None:
    cluster = Cluster(watched=THREE)

    leave(cluster)
    if cause is not None:
        cluster.driver.phase("node2", Phase.BACKOFF, cause, attempt=1)
    cluster.run(only=("node1", "node3"))

    (absence,) = cluster.absences
    assert absence.changes == changes
    assert absence.record()["silent"] == (["node2"] if changes else [])


def test_node_that_is_no_longer_monitored_is_not_silent() -> None:
    cluster = Cluster(watched=THREE)

    cluster.watched = ("node1", "node3")
    cluster.relaunch()
    cluster.run()

    assert [absence.changes for absence in cluster.absences] == [""]


def test_removed_node_is_not_silent() -> None:
    cluster = Cluster(watched=THREE)

    cluster.relaunch()
    cluster.members = ("node1", "node3")
    cluster.run(only=cluster.members)

    assert [absence.changes for absence in cluster.absences] == ["node2 left"]


def test_slow_connection_is_awaited() -> None:
    cluster = Cluster(watched=THREE)

    cluster.driver.relaunch("node1", "node3")
    cluster.driver.phase("node2", Phase.CONNECTING)
    cluster.run(only=("node1", "node3"))
    cluster.driver.live("node2")
    cluster.run()

    assert [absence.changes for absence in cluster.absences] == [""]
