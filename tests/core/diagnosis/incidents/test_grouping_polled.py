"""Tests for grouping findings about polled members into incidents."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.diagnosis.incidents.impact_text import writes_remark
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Cause, Observation
from helios_protocol.timestamps import NS
from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
def test_transfer_from_faulty_leader_is_incident() -> None:
    cluster = FakeEtcdCluster()
    cluster.present_certificate("a", 1)
    cluster.run(2)
    cluster.change("abc", leader="b", term=3)
    cluster.run(20)
    assert [incident.cause for incident in cluster.incidents] == ["certificate", "leader_change"]


def test_member_is_stopped_also_if_its_ssh_host_has_the_same_name() -> None:
    class ByAlias(FakeEtcdCluster):
        def see(self, observation: Observation) -> tuple[Event, ...]:
            return super().see(replace(observation, observer=observation.observer.removesuffix(":1")))

    cluster = ByAlias(size=1)
    cluster.fail("a")
    cluster.run(8)
    assert [(incident.cause, incident.nodes) for incident in cluster.incidents] == [("stopped", ("a",))]


@pytest.mark.slow
def test_incident_names_the_new_leader_after_its_second_fault() -> None:
    cluster = FakeEtcdCluster()
    cluster.fail("c")
    cluster.run(8)
    cluster.connect("c")
    cluster.run(12)
    cluster.fail("a", Cause.NO_RESPONSE)
    cluster.change("bc", leader="b", term=3)
    cluster.run(12)
    (incident,) = cluster.incidents
    assert incident.new_leader == "b"
    assert (
        incident.text() == "a is probably frozen; b took over; writes may have paused for up to 2.1 s (+1 more event)"
    )
    assert (incident.faults[0].node, incident.faults[0].cause) == ("c", "partitioned")  # c was not restarted


@pytest.mark.slow
@pytest.mark.parametrize("missing", [0, 1, 40])
@pytest.mark.parametrize("term", [2, 1])
def test_restore_is_data_loss_only_at_lower_revision(missing: int, term: int) -> None:
    cluster = FakeEtcdCluster()
    cluster.load.per_second = 0
    for name in "abc":
        cluster.fail(name)
    cluster.run(2)
    # A restored cluster begins with a new log.
    cluster.change("abc", term=term, missing_revisions=3 - cluster.load.index + missing)
    cluster.load.index = 3
    for name in "abc":
        cluster.connect(name)
    cluster.run(30)
    assert ("data_lost" in [incident.cause for incident in cluster.incidents]) == bool(missing)


def test_step_down_overrides_stale_followers() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("a", leader="")
    cluster.load.per_second = 0
    cluster.change("bc", responds=False)
    cluster.run(1)
    cluster.change("bc", responds=True)
    cluster.change("a", responds=False)
    cluster.run(1)
    assert cluster.state.health.leader is None


@pytest.mark.slow
def test_slow_disk_does_not_reopen_hung_disk_incident() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("c", syncs=0, sends=False, commits=False, pending=3)
    cluster.run(12)
    cluster.change("c", syncs=10, sends=True, commits=True, pending=0)
    cluster.run(60)
    cluster.change("c", sync_ms=300)
    cluster.run(8)
    assert cluster.findings == [("disk_hangs", "c", True), ("slow_disk", "c", False)]


@pytest.mark.slow
@pytest.mark.parametrize("interval_s", [6, 40, 120])
def test_crash_loop_ends_with_its_last_restart(interval_s: int) -> None:
    cluster = FakeEtcdCluster(calm_s=10)
    for count in range(1, 5):
        cluster.run(interval_s)
        cluster.change("c", started_s=10 + count * interval_s)
    last_ns = cluster.state.now_ns
    cluster.run(2 * interval_s + 90)
    loop = cluster.incidents[-1]
    assert loop.cause == "crash_loop"
    assert loop.until_ns is not None
    assert 0 <= loop.until_ns - last_ns <= 4 * NS


@pytest.mark.slow
@pytest.mark.parametrize(("failed", "affected_nodes"), [(6, ("c",)), (0, ("a", "b", "c"))])
def test_write_timeouts_do_not_mark_peers_slow(failed: int, affected_nodes: tuple[str, ...]) -> None:
    cluster = FakeEtcdCluster()
    for pending in (15, 12, 9):
        cluster.change("c", pending=pending, failed=failed)
        cluster.run(2)
    assert [finding.nodes for finding in cluster.state.health.findings if finding.cause == "slow_writes"] == [
        affected_nodes
    ]
    assert (("slow_replication", "") in cluster.found) == (not failed)


@pytest.mark.slow
def test_network_incident_survives_brief_recovery() -> None:
    cluster = FakeEtcdCluster()
    for pending in (15, 12, 9, 12):
        cluster.change("c", pending=pending)
        cluster.run(2)
    cluster.change("c", pending=0)
    cluster.run(18)
    assert [(incident.cause, incident.until_ns) for incident in cluster.incidents] == [("slow_replication", None)]
    cluster.run(30)
    assert not cluster.state.open_incidents


def test_slow_writes_and_no_tolerance_are_no_contrast() -> None:
    cluster = FakeEtcdCluster(size=1)
    for pending in (15, 12, 9):
        cluster.change("a", pending=pending, sync_ms=400)
        cluster.run(2)
    assert cluster.state.health.text == "a has a slow disk. Writes are slow. Failure tolerance: 0."


@pytest.mark.slow
def test_stop_ends_at_process_start_not_reconnect() -> None:
    cluster = FakeEtcdCluster(calm_s=10)
    cluster.fail("c")
    cluster.run(28)
    cluster.change("c", started_s=30)
    cluster.connect("c")
    cluster.run(40)
    (stop,) = cluster.incidents
    assert stop.cause == "stopped"
    assert ((stop.until_ns or 0) - stop.since_ns) / NS == 22


@pytest.mark.slow
def test_first_uptime_reveals_start_during_incident() -> None:
    cluster = FakeEtcdCluster(calm_s=4, connecting="c")
    cluster.fail("c", Cause.TIMEOUT)
    cluster.run(26)
    cluster.change("c", started_s=26)
    cluster.connect("c")
    cluster.run(40)
    assert [(incident.cause, incident.nodes) for incident in cluster.incidents] == [("stopped", ("c",))]


@pytest.mark.slow
@pytest.mark.parametrize("calm_s", [0, 10])
def test_loss_time_requires_earlier_participation(calm_s: int) -> None:
    cluster = FakeEtcdCluster(calm_s=calm_s, connecting="" if calm_s else "c")
    cluster.fail("c", Cause.TIMEOUT)
    cluster.run(15)
    (incident,) = cluster.incidents
    (event,) = (event for event in cluster.events if event.type == "node_unreachable")
    assert incident.is_begin_seen == bool(calm_s) == (writes_remark(incident) == "Writes continued.")
    assert cluster.state.health.members["c"].took_part_ns == event.after_ns == (incident.since_ns if calm_s else None)


@pytest.mark.slow
def test_incident_is_no_longer_planned_once_a_member_is_lost() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("b", is_defragmenting=True)
    cluster.run(8)
    assert [incident.is_planned for incident in cluster.incidents] == [True]
    cluster.fail("c")
    cluster.run(12)
    assert [incident.is_planned for incident in cluster.incidents] == [False]


@pytest.mark.slow
def test_member_lost_mid_outage_is_not_its_cause() -> None:
    cluster = FakeEtcdCluster()
    cluster.load.per_second = 0
    cluster.change("abc", leader="")
    cluster.run(40)
    cluster.fail("c")
    cluster.run(15)
    assert cluster.findings == [("no_leader", "", False), ("stopped", "c", False)]


@pytest.mark.slow
def test_partition_then_stop_are_consecutive_faults() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("c", leader="", cut="ab", commits=False)
    cluster.run(25)
    stopped_ns = cluster.now_ns
    cluster.fail("c")
    cluster.run(10)
    (incident,) = cluster.incidents
    first, second = incident.faults
    assert first.cause == "partitioned"
    assert second.cause == "stopped"
    assert first.until_ns == second.since_ns
    assert abs(second.since_ns - stopped_ns) <= 2 * NS
