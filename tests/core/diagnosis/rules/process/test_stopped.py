"""Tests for detecting stopped, unresponsive and unreachable members."""

import pytest

from helios_desktop.core.diagnosis.incidents.title import cause_label
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause, Phase
from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.slow
@pytest.mark.parametrize(
    ("failure", "cause"),
    [(Cause.REFUSED, "probably down"), (Cause.NO_RESPONSE, "probably frozen"), (Cause.TIMEOUT, "unreachable")],
)
def test_cause_follows_from_how_the_connection_fails(failure: Cause, cause: str) -> None:
    cluster = FakeEtcdCluster()
    cluster.connect("c", Phase.BACKOFF, failure)
    cluster.run(15)
    assert [(cause_label(incident.main), incident.nodes) for incident in cluster.incidents] == [(cause, ("c",))]


@pytest.mark.slow
def test_recovery_without_restart_infers_no_cause() -> None:
    cluster = FakeEtcdCluster()
    cluster.fail("c", Cause.TIMEOUT)
    cluster.run(15)
    cluster.connect("c")
    cluster.run(15)
    assert [cause_label(incident.main) for incident in cluster.incidents] == ["unreachable"]


def test_all_members_refusing_is_critical() -> None:
    cluster = FakeEtcdCluster()
    for name in "abc":
        cluster.fail(name)
    cluster.run(5)
    assert cluster.state.health.level is Health.CRITICAL
    assert cluster.state.health.headline == "a, b and c are probably down"


@pytest.mark.slow
def test_incident_has_the_fewest_votes() -> None:
    cluster = FakeEtcdCluster()
    for name in "cb":
        cluster.fail(name)
        cluster.run(20)
    assert [(item.nodes, item.votes and item.votes.left) for item in cluster.incidents] == [(("b", "c"), 1)]
