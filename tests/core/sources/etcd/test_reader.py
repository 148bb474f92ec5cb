"""Responses of a real etcd cluster lead to the right state. What was done to it, and when, is in the captures."""

import json
from collections.abc import Mapping, Sequence

import pytest

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.health import Health, Reachability, assess
from helios_desktop.core.cluster.series import SeriesStore
from helios_desktop.core.cluster.state import ClusterState, Role
from helios_desktop.core.model.event import LeaderChange
from helios_desktop.core.model.messages import DiskWrites, PeerChange, StorageReport
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.etcd.metrics import format_metrics, increase_since, read_metrics, storage_of
from helios_desktop.core.sources.etcd.reader import MEMBER_LIST, READERS, STATUS
from tests.core.sources.etcd.captures import START_NS, observations, played, state_at


def test_members_have_their_names_and_one_is_leader() -> None:
    state = state_at("leader_killed", 7)
    assert {node.id: (node.role, node.address) for node in state.nodes.values()} == {
        "n1": (Role.FOLLOWER, "127.0.0.1:12379"),
        "n2": (Role.LEADER, "127.0.0.1:22379"),
        "n3": (Role.FOLLOWER, "127.0.0.1:32379"),
    }
    assert assess(state).text == "Healthy. n2 is leader. Writes work, and the cluster tolerates 1 failure."


def test_killed_leader_is_replaced_and_known_to_be_stopped() -> None:
    changes = [
        (round(t), event.body.new_leader, event.body.term)
        for t, _state, events in played("leader_killed")
        for event in events
        if isinstance(event.body, LeaderChange)
    ]
    assert [change[1:] for change in changes] == [("n2", 2), ("n3", 3)]
    assert changes[1][0] == 10
    health = assess(state_at("leader_killed", 18))
    assert health.members["n2"].reachability is Reachability.UNREACHABLE
    assert (health.level, health.leader, health.tolerance) == (Health.DEGRADED, "n3", 0)
    assert assess(state_at("leader_killed", 25)).level is Health.HEALTHY


def test_cluster_without_quorum_is_critical() -> None:
    assert assess(state_at("no_quorum", 7)).level is Health.DEGRADED
    health = assess(state_at("no_quorum", 20))
    assert (health.level, health.has_leader, health.is_quorum_lost) == (Health.CRITICAL, False, True)
    assert assess(state_at("no_quorum", 40)).has_leader


def test_member_without_a_leader_is_partitioned_while_the_others_have_one() -> None:
    health = assess(state_at("follower_partitioned", 16))
    assert health.members["n2"].reachability is Reachability.PARTITIONED
    assert (health.level, health.leader, health.tolerance) == (Health.DEGRADED, "n1", 0)
    assert assess(state_at("follower_partitioned", 23)).level is Health.HEALTHY


def test_learner_does_not_vote_even_before_it_has_started() -> None:
    added = state_at("learner_and_members", 9)
    assert len(added.members) == 4
    assert len(added.voters) == 3
    assert len(state_at("learner_and_members", 16).voters) == 3
    assert len(state_at("learner_and_members", 22).voters) == 4
    assert state_at("learner_and_members", 30).members == {"n1", "n2", "n3"}


def test_promoted_learner_votes_although_an_older_member_list_was_read_later() -> None:
    def read(state: ClusterState, address: str, source: str, response: Mapping[str, object]) -> ClusterState:
        text = json.dumps({"header": {"member_id": "1" if address == "n1" else "2"}, **response})
        return fold(state, Observation(address, 1, state.now_ns + NS, Kind.REST, text, source, 200))[0]

    old = {"members": [{"ID": "1", "name": "n1"}, {"ID": "2", "name": "n2", "isLearner": True}]}
    new = {"members": [{"ID": "1", "name": "n1"}, {"ID": "2", "name": "n2"}]}
    status = {"leader": "1", "raftTerm": "2", "raftIndex": "5", "raftAppliedIndex": "5"}
    state = ClusterState(now_ns=START_NS)
    for address, members in (("n2", new), ("n1", old), ("n1", new)):
        state = read(read(state, address, MEMBER_LIST, members), address, STATUS, status)
    assert state.voters == {"n1", "n2"}


def test_status_is_ignored_while_the_member_list_lacks_the_name() -> None:
    status = '{"header": {"member_id": "2"}, "isLearner": true}'
    before_start = '{"members": [{"ID": "2", "isLearner": true}]}'
    assert READERS[STATUS](status, before_start) == (None, "")


def test_member_that_gets_its_name_at_its_first_start_was_added_once() -> None:
    changes = [
        (event.body.event_type, event.body.peer_id)
        for _t, _state, events in played("learner_and_members")
        for event in events
        if isinstance(event.body, PeerChange)
    ]
    assert [kind for kind, _peer in changes] == ["added", "removed"]
    assert changes[1] == ("removed", "n4")


@pytest.mark.parametrize(
    "text", ["", "null", "[]", "{}", '{"header":{"member_id":"x"}}', '{"header":{"member_id":"1"}']
)
def test_invalid_responses_change_nothing(text: str) -> None:
    state = state_at("leader_killed", 7)
    for source in ("POST /v3/maintenance/status", "POST /v3/cluster/member/list", "GET /metrics"):
        after, events = fold(state, Observation("127.0.0.1:12379", 1, state.now_ns, Kind.REST, text, source, 200))
        assert (after.leader, after.members, events) == (state.leader, state.members, ())


def written_between(before: tuple[int, ...], after: tuple[int, ...]) -> Sequence[DiskWrites]:
    """Return the writes between two responses with these numbers of values up to 1, 2, 256 ms and in total."""
    name = "etcd_disk_wal_fsync_duration_seconds_bucket"
    limits = ("0.001", "0.002", "0.256", "+Inf")
    first, second = (
        read_metrics("\n".join(f'{name}{{le="{limit}"}} {count}' for limit, count in zip(limits, one, strict=True)))
        for one in (before, after)
    )
    return storage_of(read_metrics(format_metrics(increase_since(first, second)))).writes


def test_wal_fsync_latency_is_that_since_the_last_metrics() -> None:
    (writes,) = written_between((50, 50, 50, 50), (50, 150, 152, 153))
    stats = writes.stats
    assert (writes.name, writes.recommended_ms, writes.slow) == ("WAL fsync", 10, 3)
    assert (stats.count, stats.max_value_ms) == (103, 256.0)
    assert stats.p50_value_ms == pytest.approx(1.515)
    assert written_between((5, 5, 5, 5), (5, 5, 5, 5)) == ()


def test_wal_fsync_latency_after_a_restart_begins_again() -> None:
    (writes,) = written_between((50, 50, 50, 50), (0, 10, 10, 10))
    assert (writes.stats.count, writes.stats.min_value_ms, writes.stats.max_value_ms) == (10, 1.0, 2.0)


def test_first_metrics_have_the_quota_but_nothing_that_was_counted_before() -> None:
    metrics = {"etcd_server_quota_backend_bytes": 2e9, "etcd_server_heartbeat_send_failures_total": 5.0}
    assert storage_of(increase_since(None, metrics)) == StorageReport(quota_bytes=2_000_000_000)


def test_each_member_has_its_own_disk_latency() -> None:
    book = SeriesStore()
    before = ClusterState(now_ns=START_NS)
    for observation in observations("slow_disk_of_leader"):
        after, _events = fold(before, observation)
        book.add(before, after, observation)
        before = after
    keys = [key for key in book.keys() if (key.name, key.stat) == ("WAL fsync", "p99")]  # noqa: SIM118 - no mapping
    assert {key.observer for key in keys} == {f"127.0.0.1:{port}" for port in (12379, 22379, 32379)}
    worst_ms = [float(series.values.max()) for key in keys if (series := book.get(key))]
    assert worst_ms[0] > 256 > 32 > max(worst_ms[1:])
