"""Tests that the state recovers and all alerts resolve within a minute of the last fault."""

import random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.alerts.alert import Alerts
from helios_desktop.core.alerts.detection.cluster import find_conditions
from helios_desktop.core.alerts.lifecycle import check_alerts
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Cause, Phase
from tests.support.examples import examples
from tests.support.reducer_driver import NS, STOPPED, THREE, ReducerDriver, go_status_data, latency, peer, types

pytestmark = pytest.mark.slow

HEALTHY = {"reachable": True, "consecutive_errors": 0, "sample_count": 10, "avg_latency_ms": 1.0}
FAILING = {"reachable": False, "consecutive_errors": 50, "sample_count": 10, "avg_latency_ms": 1.0}


class FaultyCluster:
    """Second-by-second simulation of three nodes and their connected gateways.

    A Go gateway stops with its node, whereas our own gateway keeps running and reports the node as stopped.
    """

    def __init__(self, seed: int, *, is_go_gateway: bool, received: tuple[str, ...] = THREE) -> None:
        self.driver = ReducerDriver()
        self.alerts = Alerts()
        self.term = 1
        self.commit = 100
        self.second = 0
        self.leader: str | None = "node1"
        self._rng = random.Random(seed)
        self._is_real = is_go_gateway
        self._received = received
        self._started = dict.fromkeys(THREE, 0)
        self._open: set[str] = set()
        self.repair()

    def go(self, seconds: int) -> None:
        """Advance the clock. Elections are instantaneous, and statuses arrive every five seconds."""
        for _ in range(seconds):
            self.second += 1
            self.driver.wait(1)
            self._elect()
            self.commit += self._rng.randrange(30) if self.leader else 0
            if self.second % 5 == 0:
                for node in self._rng.sample(sorted(self._open), len(self._open)):
                    self._send(node)
            self.alerts, _updates = check_alerts(self.alerts, find_conditions(self.driver.state), self.driver.now_ns)

    def repair(self) -> None:
        """Start all nodes, and connect to all gateways."""
        for node in THREE:
            self._started.setdefault(node, self.second)
        self._elect()
        for node in self._received:
            self._connect(node)

    def break_something(self) -> None:
        """Inject a random node or connection fault."""
        node = self._rng.choice(THREE)
        match self._rng.choice(["stop", "restart", "cut off", "depose", "restore", "sleep"]):
            case "stop":
                self._stop(node)
            case "restart":
                self._stop(node)
                self._elect()
                self._started[node] = self.second
                if node in self._received:
                    self._connect(node)
            case "cut off":
                self._lose(node)
            case "depose" if len(self._started) == len(THREE):
                self.leader, self.term = node, self.term + 1
            case "restore":
                for each in THREE:
                    self._stop(each)
                    self._lose(each)
                self.term = 1
                self.commit = 1
                self.repair()
            case "sleep":
                self.driver.now_ns += self._rng.choice([12, 3_600]) * NS

    def _elect(self) -> None:
        running = sorted(self._started)
        if self.leader not in running:
            self.leader = None
        if self.leader is None and len(running) > 1:
            self.leader, self.term = self._rng.choice(running), self.term + 1

    def _name(self, node: str) -> str:
        return f"{node}:8443" if self._is_real else node

    def _connect(self, node: str) -> None:
        if node not in self._open and (node in self._started or not self._is_real):
            self._open.add(node)
            self.driver.live(self._name(node))
            self._send(node)

    def _lose(self, node: str) -> None:
        if node in self._open:
            self._open.discard(node)
            self.driver.phase(self._name(node), Phase.BACKOFF, Cause.SERVER_CLOSED)

    def _stop(self, node: str) -> None:
        if self._started.pop(node, None) is None or node not in self._open:
            return
        if self._is_real:
            self._lose(node)
            self.driver.phase(self._name(node), Phase.BACKOFF, Cause.REFUSED, attempt=2)
        else:
            self.driver.frame(node, "error", STOPPED)

    def _send(self, node: str) -> None:
        if node == self.leader:
            role = "Leader"
        elif self.leader:
            role = "Follower"
        else:
            role = "Candidate"
        if node not in self._started:
            self.driver.frame(node, "error", STOPPED)
        elif self._is_real:
            payload: dict[str, Any] = go_status_data(node, role, self.term, self.commit, THREE)
            payload["uptime"] = f"{self.second - self._started[node]}s"
            if role != "Follower":
                for other in payload["peers"]:
                    other["latency"] = (HEALTHY if other["id"] in self._started else FAILING) | self._last_contact(
                        other["id"]
                    )
            self.driver.frame(self._name(node), "status_update", payload)
        else:
            self.driver.status(node, role, self.term, self.commit, self.leader or "")
            if role == "Leader":
                others = [
                    peer(other, reachable=other in self._started) | self._last_contact(other)
                    for other in THREE
                    if other != node
                ]
                self.driver.frame(node, "latency", latency(*others))

    def _last_contact(self, node: str) -> dict[str, int]:
        """Return the node's last contact as a Unix timestamp on the leader's clock."""
        return {"last_contact_unix": self.driver.now_ns // NS if node in self._started else 0}


def recovered_state(cluster: FaultyCluster, waits: list[int]) -> ClusterState:
    """Inject a fault after each delay in `waits`, repair everything, and return the state a minute later."""
    for seconds in waits:
        cluster.go(seconds)
        cluster.break_something()
    cluster.go(5)
    cluster.repair()
    cluster.go(60 - cluster.second % 5)
    return cluster.driver.state


lives = st.lists(st.integers(1, 20), max_size=5)


@examples(40)
@given(st.integers(0, 2**32), st.booleans(), lives)
def test_state_is_correct_a_minute_after_the_last_fault(seed: int, is_go_gateway: bool, waits: list[int]) -> None:
    cluster = FaultyCluster(seed, is_go_gateway=is_go_gateway)
    state = recovered_state(cluster, waits)
    # That a cluster was restored from an older copy stays the most important fact for a while.
    is_lost = bool(state.data_losses)
    expected = Health.CRITICAL if is_lost else Health.HEALTHY
    assert state.health.level is expected, types(cluster.driver.events)[-20:]
    assert state.health.leader == cluster.leader
    assert state.health.term == cluster.term
    assert {name: member.role for name, member in state.health.members.items()} == {
        name: Role.LEADER if name == cluster.leader else Role.FOLLOWER for name in THREE
    }
    # Several elections count as unstable for a minute, and their incident closes half a minute later.
    was_unstable = any(fault.cause == "flapping" for incident in state.open_incidents for fault in incident.faults)
    cluster.go(30 * was_unstable)
    assert is_lost or not cluster.alerts.active
    assert [gap for gap in state.gaps if gap.until_ns is None] == []


@examples(40)
@given(st.integers(0, 2**32), st.booleans(), st.sampled_from([("node1",), ("node1", "node2")]), lives)
def test_nodes_without_a_gateway_have_no_false_changes(
    seed: int, is_go_gateway: bool, received: tuple[str, ...], waits: list[int]
) -> None:
    cluster = FaultyCluster(seed, is_go_gateway=is_go_gateway, received=received)
    state = recovered_state(cluster, waits)
    assert state.data_losses or state.health.level is not Health.CRITICAL, state.health.text
    assert state.health.leader in {None, cluster.leader}
    assert not any(member.is_lost for member in state.health.members.values())
