"""Tests for the edge cases in `outages.py` that no recording covers."""

import re
from typing import Any

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import MAX_STATE_BYTES, restore, store
from helios_desktop.core.cluster.state import ClusterState, MemberChange, NoDataSpan
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.leader import Leadership
from helios_desktop.core.diagnosis.health.outages import update_outages
from helios_desktop.core.diagnosis.health.writes import WriteVerdict
from helios_desktop.core.model.compression import compress, decompress
from helios_desktop.core.model.health import Writes
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.outage import Certainty, Outage
from helios_desktop.core.model.times import TimeBounds
from tests.core.diagnosis.health.outages import assert_is_proved, come_back, running_for_a_day
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, START_S, THREE

STOPPED = WriteVerdict("no_quorum", Writes.STOPPED)


def at(second: int) -> int:
    return (START_S + second) * NS


def updated(state: ClusterState, verdict: WriteVerdict, since_s: int, until_s: int, **fields: Any) -> Outage:
    """Update an ongoing outage while no leader is known, and return the result."""
    outage = Outage(TimeBounds(at(since_s), at(since_s)), at(until_s), **fields)
    return update_outages(Evidence(replace(state, outages=(outage,))), Leadership(), verdict, is_elected=False)[0]


def watching_only(node: str, writes: int) -> FakeSpecCluster:
    cluster = FakeSpecCluster(writes=writes)
    cluster.fail(set(THREE) - {node}, Cause.BAD_CREDENTIALS)
    cluster.run(20)
    return cluster


def test_outage_keeps_original_reason() -> None:
    outage = updated(FakeSpecCluster(writes=0).state, STOPPED, 10, 20, is_refused=True, is_unapplied=True)
    assert outage.is_refused is True
    assert outage.is_unapplied is True


def test_partial_view_keeps_outage_probable() -> None:
    assert updated(
        FakeSpecCluster(writes=0).state, WriteVerdict("blocked_here"), 10, 20, certainty=Certainty.PROBABLE
    ).is_probable


@pytest.mark.slow
def test_confirmation_backdated_only_without_writes() -> None:
    clusters = FakeSpecCluster(writes=0), FakeSpecCluster(), watching_only("node2", writes=0)
    outages = (updated(cluster.state, STOPPED, 5, 28, certainty=Certainty.LOCAL) for cluster in clusters)
    assert [outage.is_proved for outage in outages] == [True, False, False]


@pytest.mark.slow
@pytest.mark.parametrize(("is_refused", "ended_ns"), [(False, at(25)), (True, None)])
def test_unseen_writes_end_outage_unless_deletions(is_refused: bool, ended_ns: int | None) -> None:
    state = FakeSpecCluster(writes=0).state
    state = replace(state, blind_spans=(NoDataSpan(at(10), at(25)),), writes=replace(state.writes, since_ns=at(25)))
    assert updated(state, WriteVerdict(), 5, 10, is_refused=is_refused).ended_ns == ended_ns


@pytest.mark.slow
@pytest.mark.parametrize(("follows_s", "has_ended"), [(20, False), (40, True)])
def test_long_time_follower_ends_election(follows_s: int, has_ended: bool) -> None:
    cluster = FakeSpecCluster(writes=0)
    cluster.elect("node2", 2)
    cluster.run(follows_s)
    assert bool(updated(cluster.state, WriteVerdict(), 20, 28, is_leaderless=True).ended_ns) is has_ended


@pytest.mark.slow
def test_new_term_write_does_not_end_later_outage() -> None:
    cluster = FakeSpecCluster()
    cluster.elect("node2", 2)
    cluster.write(1, 0, 0)
    assert updated(cluster.state, WriteVerdict(), 29, 40, is_leaderless=True).ended_ns is None


@pytest.mark.slow
@pytest.mark.parametrize(("watched_s", "is_begin_seen"), [(3, False), (12, True)])
def test_outage_can_predate_connection(watched_s: int, is_begin_seen: bool) -> None:
    cluster = FakeEtcdCluster(calm_s=0)
    cluster.load.per_second = 0
    cluster.run(watched_s)
    cluster.change("abc", leader="")
    cluster.run(5)
    assert [outage.is_begin_seen for outage in cluster.state.outages] == [is_begin_seen]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("quiet_statuses", "next_writes", "is_certain"),
    [
        pytest.param(2, 50, True, id="the election held up the writes"),
        pytest.param(2, 150, False, id="the others wrote meanwhile"),
        pytest.param(6, 50, False, id="the clients had paused"),
    ],
)
def test_pause_that_one_follower_saw_before_an_election(
    quiet_statuses: int, next_writes: int, is_certain: bool
) -> None:
    cluster = watching_only("node2", writes=50)
    cluster.write(*[0] * quiet_statuses)
    cluster.elect("node3", 2)
    cluster.write(next_writes, 50)
    assert [outage.is_harmful for outage in cluster.state.outages] == [is_certain]


@pytest.mark.slow
def test_restarts_confirm_outage_despite_data_gap() -> None:
    cluster = running_for_a_day(writes=0)
    cluster.fail(THREE[1:])
    cluster.run(30)
    cluster.reconnect(THREE[1:])
    cluster.run(5)
    cluster.fail(THREE, Cause.TIMEOUT)
    cluster.run(25)
    come_back(cluster, THREE[1:], uptime_s=31)
    cluster.run(5)
    assert_is_proved(cluster.state.outages[0], 30, 59)


def test_added_members_not_down_before_first_start() -> None:
    cluster = FakeSpecCluster(writes=0)
    for node in THREE:
        cluster.report_uptime(node, 5)
    state = replace(cluster.state, changes=tuple(MemberChange("added", node, at(5), at(5)) for node in THREE[1:]))
    assert not update_outages(Evidence(state), Leadership(), WriteVerdict(), is_elected=False)


def without_quorum(writes: int) -> FakeSpecCluster:
    cluster = running_for_a_day(writes=writes)
    cluster.fail(THREE[1:])
    cluster.run(20)
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize("delay_ns", [0, 1])
def test_busy_cluster_outage_ends_at_next_write(delay_ns: int) -> None:
    state = without_quorum(writes=50).state
    (outage,) = state.outages
    outage = replace(outage, began_ns=TimeBounds(outage.began_ns.earliest, outage.began_ns.latest + delay_ns))
    last_write = state.writes.advances[-1]
    next_write = replace(last_write, after_ns=at(55), at_ns=at(60), progress=last_write.progress + 1)
    writes = replace(state.writes, advances=(*state.writes.advances, next_write))
    state = replace(state, now_ns=at(60), outages=(outage,), writes=writes)

    (outage,) = update_outages(Evidence(state), Leadership(), WriteVerdict(), is_elected=False)

    assert outage.lasted_until_ns == at(55)


@pytest.mark.slow
@pytest.mark.parametrize(("writes", "was_busy"), [(0, False), (50, True)])
def test_old_checkpoint_preserves_busy_state(writes: int, was_busy: bool) -> None:
    text = decompress(store(without_quorum(writes).state), MAX_STATE_BYTES)
    earlier_text = re.sub(rb',"was_busy_before":\w+', b"", text)

    (outage,) = restore(compress(earlier_text, 1)).outages

    assert outage.was_busy_before is was_busy


@pytest.mark.slow
@pytest.mark.parametrize(("writes", "certainty"), [((1, 1), Certainty.SUSPECTED), ((1, 1, 1), Certainty.PROBABLE)])
def test_silence_is_a_probable_outage_only_after_regular_writes(writes: tuple[int, ...], certainty: Certainty) -> None:
    cluster = FakeSpecCluster(writes=0)
    cluster.write(*writes)
    cluster.fail(THREE[1:])
    cluster.run(20)

    (outage,) = cluster.state.outages
    assert outage.was_busy_before is False
    assert outage.certainty is certainty
