"""Helpers that restart nodes and check the outages inferred from uptimes. Times are seconds into the run."""

from collections.abc import Collection, Mapping

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.outage import Outage
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, START_S, THREE


def running_for_a_day(nodes: tuple[str, ...] = THREE, writes: int = 50) -> FakeSpecCluster:
    """Return a cluster with known uptimes that is idle from now on."""
    cluster = FakeSpecCluster(nodes, writes=writes)
    for node in nodes:
        cluster.report_uptime(node, 86_400)
    cluster.writes = 0
    return cluster


def come_back(cluster: FakeSpecCluster, nodes: Collection[str], uptime_s: int = 1) -> None:
    cluster.reconnect(nodes)
    for node in nodes:
        cluster.report_uptime(node, uptime_s)


def lose_etcd_majority(cluster: FakeEtcdCluster, cause: Cause = Cause.REFUSED) -> None:
    """Make the leader and one follower fail, which leaves `c` without a leader."""
    cluster.load.per_second = 0
    cluster.fail("a", cause)
    cluster.fail("b", cause)
    cluster.change("c", leader="", commits=False, cut="ab")


def seconds(outage: Outage) -> Mapping[str, float]:
    times_ns = {
        "earliest": outage.began_ns.earliest,
        "latest": outage.began_ns.latest,
        "lasted": outage.lasted_until_ns,
    }
    return {name: (at_ns - START_S * NS) / NS for name, at_ns in times_ns.items()}


def assert_is_proved(outage: Outage, since_s: int, until_s: int) -> None:
    """Assert that the outage has ended, is accurate to about two status periods, and is not overstated."""
    times = seconds(outage)
    assert outage.is_proved is True
    assert outage.verb == "stopped"
    assert outage.is_begin_seen is True
    assert since_s - 11 <= times["earliest"] <= since_s <= times["latest"] <= since_s + 10
    assert until_s - 10 <= times["lasted"] <= until_s
    assert (outage.ended_ns or 0) >= (START_S + until_s) * NS
