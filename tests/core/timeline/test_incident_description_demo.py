"""Tests that each demo fault results in one incident that names the right member."""

from collections.abc import Callable
from datetime import UTC
from typing import NamedTuple

import pytest
from msgspec.structs import replace

from helios_desktop.core.diagnosis.incidents.impact_text import writes_remark
from helios_desktop.core.model.health import Health
from helios_desktop.core.timeline.incident_description import describe_incident
from helios_gateway.simulation.engine.faults import (
    ClusterFault,
    Freeze,
    Heal,
    PacketLoss,
    Partition,
    Slow,
    SlowDisk,
    Start,
    Stop,
    Thaw,
)
from helios_protocol.timestamps import NS
from tests.core.diagnosis.incidents.demo import Demo
from tests.core.diagnosis.incidents.wording import check_wording

pytestmark = pytest.mark.slow

FAULT_S = 30


class Case(NamedTuple):
    """A member fault, its repair and the expected incident."""

    begin: Callable[[str], ClusterFault]
    end: Callable[[str], ClusterFault]
    cause: str
    detail: str = ""


def heal(_node: str) -> ClusterFault:
    return Heal()


CASES = {
    "stop": Case(Stop, Start, "stopped"),
    "freeze": Case(Freeze, Thaw, "frozen"),
    "partition": Case(lambda node: Partition((node,)), heal, "partitioned"),
    "one way": Case(lambda node: Partition((node,), one_way=True), heal, "partitioned"),
    "latency": Case(lambda node: Slow(200, node), heal, "slow_replication", "RTT 400\xa0ms"),
    "slow disk": Case(
        lambda node: SlowDisk(node, 500), lambda node: SlowDisk(node, 0), "slow_replication", "RTT 500\xa0ms"
    ),
    "loss": Case(lambda node: PacketLoss(0.5, node), heal, "packet_loss"),
}


def after_fault(case: Case, *, is_leader: bool, seed: int = 1) -> tuple[Demo, str, int]:
    """Inject and repair a fault, then return the settled demo, the affected member and the fault's start time."""
    demo = Demo(seed)
    demo.run(16)
    node = next(member for member in demo.state.members if (member == demo.state.health.leader) is is_leader)
    since_ns = demo.cluster.time_ns()
    demo.cluster.inject(case.begin(node))
    demo.run(FAULT_S)
    demo.cluster.inject(case.end(node))
    demo.run(25)
    return demo, node, since_ns


@pytest.mark.parametrize("is_leader", [True, False], ids=["leader", "follower"])
@pytest.mark.parametrize("name", CASES)
def test_fault_is_one_incident_with_its_member_cause_and_time(name: str, *, is_leader: bool) -> None:
    case = CASES[name]
    demo, node, since_ns = after_fault(case, is_leader=is_leader)
    (description,) = demo.descriptions()
    incident = description.incident
    check_wording(description)
    assert incident.cause == case.cause
    assert incident.nodes == (node,)
    assert incident.main.detail == case.detail
    assert node in description.title
    assert description.span_ns == pytest.approx((since_ns, since_ns + FAULT_S * NS), abs=5 * NS)
    # A member that returns from a partition with a higher term forces an election.
    assert (description.impact.what == "Writes continued.") is not (is_leader or name == "partition"), description.text
    assert (writes_remark(incident) == "Writes continued.") is (description.impact.what == "Writes continued.")
    assert demo.state.health.level is Health.HEALTHY


def test_restarted_member_is_back_when_the_leader_hears_from_it() -> None:
    demo, _node, since_ns = after_fault(CASES["stop"], is_leader=False)
    assert demo.descriptions()[0].span_ns[1] - since_ns < (FAULT_S + 3) * NS


def test_healthy_demo_has_no_incident() -> None:
    demo = Demo()
    demo.run(120)
    assert demo.incidents == {}


def test_cluster_whose_links_were_always_long_has_no_incident() -> None:
    demo = Demo(delay_s=0.07)
    demo.run(30)
    assert demo.state.health.level is Health.HEALTHY
    assert demo.incidents == {}


def test_reported_stop_advice_omits_firewall() -> None:
    demo = Demo()
    demo.run(10)
    demo.cluster.inject(Stop("node2"))
    demo.run(10)
    (incident,) = demo.state.open_incidents
    assert demo.state.health.members["node2"].lost_text == "Down"
    assert "firewall" not in describe_incident(incident, demo.state, UTC).text
    guess = replace(demo.state, open_incidents=(replace(incident, faults=(replace(incident.main, is_probable=True),)),))
    assert "firewall" in describe_incident(incident, guess, UTC).text


def test_leaderless_period_ends_when_member_starts() -> None:
    demo = Demo()
    demo.run(10)
    leader = demo.state.health.leader or ""
    follower = next(node for node in demo.state.members if node != leader)
    for node in (leader, follower):
        demo.cluster.inject(Stop(node))
    demo.run(14)  # the last periodic status is 4 s old
    started_ns = demo.cluster.time_ns()
    demo.cluster.inject(Start(follower))
    demo.run(10)
    assert demo.state.outages[-1].lasted_until_ns >= started_ns
