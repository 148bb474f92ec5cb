"""Tests for outages during which the monitor was closed or asleep."""

import pytest

from helios_desktop.core.diagnosis.incidents.rows import incident_row
from helios_desktop.core.timeline.fault_bars import fault_bars
from helios_desktop.core.timeline.fault_rows import rows_of_incident
from tests.core.diagnosis.health.outages import come_back, lose_etcd_majority, running_for_a_day
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster, address_of
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, THREE

pytestmark = pytest.mark.slow


def without_followers() -> FakeSpecCluster:
    """Return a cluster whose followers have been down for 40 s."""
    cluster = running_for_a_day()
    cluster.fail(THREE[1:])
    cluster.run(40)
    return cluster


def interrupt(cluster: FakeSpecCluster, how: str = "relaunch", *, offline_s: int = 0) -> None:
    """Stop monitoring for 100 s, then watch for 40 s. The followers stay down."""
    if how == "relaunch":
        cluster.relaunch(away_s=100)
    else:
        cluster.now_ns += 100 * NS
        cluster.tick()
    cluster.wait(offline_s)
    cluster.reconnect(THREE[:1])
    cluster.fail(THREE[1:])
    cluster.run(40)


@pytest.mark.parametrize("how", ["relaunch", "sleep"])
@pytest.mark.parametrize("count", [1, 2])
def test_unobserved_time_is_stated_and_not_counted(how: str, count: int) -> None:
    cluster = without_followers()
    for _interruption in range(count):
        interrupt(cluster, how)
    come_back(cluster, THREE[1:])
    cluster.write(50, 50)

    (outage,) = cluster.state.outages
    watched_s = 40 * (count + 1)
    assert watched_s - 10 <= outage.shortest_ns / NS <= watched_s
    assert outage.is_end_seen
    assert outage.range_s[1] is None
    assert outage.record()["unobserved_s"] == 100 * count
    assert outage.phrase.endswith(f"({outage.sleep_text})")
    assert [level for _at_s, level in cluster.alerts()] == ["critical"]


def test_row_and_bar_leave_out_the_sleep() -> None:
    cluster = without_followers()
    interrupt(cluster)

    (incident,) = cluster.state.open_incidents
    (row,) = (row for row in rows_of_incident(incident_row(incident, cluster.now_ns, is_open=True)) if row.outage)
    ((slept_ns, woke_ns),) = row.sleeps_ns
    assert row.rest.split()[-6:] == ["1", "min", "40", "s", "not", "observed."]
    assert row.shortest_ns == row.until_ns - row.at_ns - 100 * NS
    assert [row.covers(at_ns) for at_ns in (slept_ns - NS, slept_ns + NS, woke_ns + NS)] == [True, False, True]
    assert [(bar.since_ns, bar.until_ns) for bar in fault_bars([row])] == [(row.at_ns, slept_ns), (woke_ns, None)]


def test_late_reconnect_is_not_counted() -> None:
    cluster = without_followers()
    interrupt(cluster, offline_s=20)

    (outage,) = cluster.state.outages
    assert outage.shortest_ns <= 80 * NS


def test_write_during_sleep_separates_outages() -> None:
    cluster = without_followers()
    cluster.commit += 1
    interrupt(cluster)

    first, second = cluster.state.outages
    assert (first.is_end_seen, second.is_begin_seen) == (False, False)
    assert first.sleeps_ns == second.sleeps_ns == ()


@pytest.mark.parametrize("healthy_s", [15, 60])
def test_idle_recovery_separates_outages(healthy_s: int) -> None:
    cluster = without_followers()
    cluster.relaunch(*map(address_of, THREE), away_s=100)
    come_back(cluster, THREE, uptime_s=50)
    cluster.run(healthy_s)
    cluster.fail(THREE[1:])
    cluster.run(30)

    first, second = cluster.state.outages
    assert not first.is_end_seen
    assert first.sleeps_ns == second.sleeps_ns == ()


def test_etcd_outage_outlasts_relaunch() -> None:
    cluster = FakeEtcdCluster()
    lose_etcd_majority(cluster)
    cluster.run(30)
    (before,) = cluster.state.outages
    cluster.relaunch(away_s=100)
    cluster.connect("c")
    lose_etcd_majority(cluster)
    cluster.run(30)

    (outage,) = cluster.state.outages
    assert (outage.began_ns, outage.certainty) == (before.began_ns, before.certainty)
    assert 50 * NS <= outage.shortest_ns <= 60 * NS
