"""Fault detection tests using etcd captures, which also record each injected fault and its time."""

import pytest

from helios_desktop.core.model.event import LeaderChange
from helios_desktop.core.model.health import Health, Reachability, Writes
from helios_desktop.core.model.member_report import Role
from helios_protocol.messages import PeerChange
from tests.support.etcd.captures import replay_etcd_capture, state_at


def bodies_of(name: str) -> list[object]:
    return [event.body for _t, _state, events in replay_etcd_capture(name) for event in events]


@pytest.mark.slow
def test_members_have_their_names_and_one_is_leader() -> None:
    state = state_at("leader_killed", 7)
    assert {node.id: (state.health.members[node.id].role, node.address) for node in state.nodes.values()} == {
        "n1": (Role.FOLLOWER, "127.0.0.1:12379"),
        "n2": (Role.LEADER, "127.0.0.1:22379"),
        "n3": (Role.FOLLOWER, "127.0.0.1:32379"),
    }
    assert state.health.text == "Healthy. n2 is leader. Writes work. Failure tolerance: 1."


@pytest.mark.slow
def test_killed_leader_is_replaced_and_its_restart_is_seen() -> None:
    assert [body.new_leader for body in bodies_of("leader_killed") if isinstance(body, LeaderChange)] == ["n2", "n1"]
    health = state_at("leader_killed", 18).health
    assert health.members["n2"].reachability is Reachability.UNREACHABLE
    assert health.level == Health.DEGRADED
    assert health.leader == "n1"
    assert health.tolerance == 0
    state = state_at("leader_killed", 30)
    assert state.health.level is Health.HEALTHY
    assert [observer.node for observer in state.observers.values() if observer.report.restart] == ["n2"]


@pytest.mark.slow
def test_cluster_without_quorum_is_critical() -> None:
    health = state_at("no_quorum", 20).health
    assert health.level == Health.CRITICAL
    assert health.leader is None
    assert state_at("no_quorum", 40).health.writes is Writes.WORKING


@pytest.mark.slow
def test_only_leaderless_member_is_partitioned() -> None:
    state = state_at("follower_partitioned", 16)
    health = state.health
    assert health.members["n2"].reachability is Reachability.PARTITIONED
    assert health.level == Health.DEGRADED
    assert health.leader == "n1"
    assert health.tolerance == 0
    links = {observer.node: observer.report.measurements[-1].links for observer in state.observers.values()}
    assert links == {"n1": 1, "n2": 0, "n3": 1}
    assert state_at("follower_partitioned", 30).health.level is Health.HEALTHY


@pytest.mark.slow
@pytest.mark.parametrize(("at_s", "members", "voters"), [(9, 4, 3), (16, 4, 3), (22, 4, 4), (30, 3, 3)])
def test_learner_does_not_vote_even_before_it_has_started(at_s: int, members: int, voters: int) -> None:
    state = state_at("learner_and_members", at_s)
    assert state.health.votes is not None
    assert len(state.members) == members
    assert state.health.votes.voters == voters


@pytest.mark.slow
def test_member_named_at_first_start_is_added_once() -> None:
    changes = [body for body in bodies_of("learner_and_members") if isinstance(body, PeerChange)]
    assert [change.event_type for change in changes] == ["added", "promoted", "removed"]
    assert changes[1].peer_id == changes[2].peer_id == "n4"
