"""A member that runs out of open files."""

from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause
from tests.support.etcd.fake_cluster import FakeEtcdCluster


def test_open_files_are_a_note_until_only_the_reserved_ones_are_left() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("b", measured={"open_files": 830, "max_open_files": 1_024})
    cluster.run(4)
    assert cluster.found == [("open_files", "b")]
    assert cluster.state.health.level == Health.HEALTHY
    cluster.change("b", measured={"open_files": 905, "max_open_files": 1_024})
    cluster.run(4)
    assert cluster.state.health.headline == "b is running out of open files (new clients have to wait)"
    cluster.change("b", measured={"open_files": 40, "max_open_files": 1_024})
    cluster.run(8)
    assert cluster.findings == [("open_files", "b", True)]


def test_it_is_not_resolved_while_the_member_cannot_count_its_files() -> None:
    cluster = FakeEtcdCluster()
    for measured in ({"open_files": 1_020, "max_open_files": 1_024}, {"max_open_files": 1_024}):
        cluster.change("b", measured=measured)
        cluster.run(10)
    assert cluster.findings == [("open_files", "b", False)]
    assert cluster.state.health.level == Health.UNKNOWN


def test_cluster_is_not_called_healthy_while_a_member_without_metrics_serves_no_new_connection() -> None:
    cluster = FakeEtcdCluster()
    cluster.fail("b", Cause.NO_RESPONSE)
    cluster.change("b", responds=True)  # to its peers
    cluster.run(6)
    assert cluster.state.health.level is Health.UNKNOWN
    assert "at its limit of open files" in cluster.state.health.detail
