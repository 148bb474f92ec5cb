"""A compaction that blocks writes."""

import pytest

from tests.support.etcd.fake_cluster import FakeEtcdCluster


@pytest.mark.parametrize(
    ("steps", "sync_ms", "found"), [(2, 2.0, ["long_compaction"]), (60, 2.0, []), (2, 600.0, ["slow_disk"])]
)
def test_long_steps_count_unless_the_whole_disk_is_slow(steps: int, sync_ms: float, found: list[str]) -> None:
    cluster = FakeEtcdCluster()
    cluster.change("b", sync_ms=sync_ms, measured={"compaction_steps": steps, "compaction_ms": 1_500})
    cluster.run(12)
    assert [incident.cause for incident in cluster.incidents] == found


def test_single_step_that_blocks_applying_is_found_while_it_lasts() -> None:
    cluster = FakeEtcdCluster()
    cluster.change("b", applies=False, measured={"compact_revision": 100})
    cluster.change("ac", measured={"compact_revision": 100, "compactions": 1})
    cluster.run(12)
    assert cluster.findings == [("long_compaction", "b", False)]
