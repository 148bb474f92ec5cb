"""The graphs that rules declare get a sample with each measurement."""

import pytest

from helios_desktop.core.cluster.rules.catalog import GRAPHS
from helios_desktop.etcd.live.metrics import FIELDS
from tests.support.etcd.fake_cluster import QUOTA, FakeEtcdCluster


def test_each_member_has_a_series_for_the_graphs_of_rules() -> None:
    cluster = FakeEtcdCluster(2, calm_s=0)
    cluster.change("b", size=QUOTA // 4, syncs=6, measured={field.field: 1 for field in FIELDS.values()})
    cluster.run(6)
    found = {
        key.name: series.values.tolist()
        for key, series in cluster.series.items()
        if (key.kind, key.observer) == ("measured", "b:1")
    }
    assert found["quota"] == [25, 25, 25]
    assert found["syncs"] == [3, 3]
    assert found.keys() == GRAPHS.keys() - {"backend_commit"}


@pytest.mark.slow
def test_round_trips_of_the_leader_form_a_line_that_ends_when_the_link_is_cut() -> None:
    cluster = FakeEtcdCluster(calm_s=4)
    cluster.change("a", round_trip_ms=0.25)
    cluster.change("bc", round_trip_ms=9.0)
    cluster.run(60)
    cluster.change("a", cut="c")
    cluster.change("c", cut="a")
    cluster.run(60)
    found = {key.name: series for key, series in cluster.series.items() if key.kind == "round_trip"}
    assert {name: item.values.tolist() for name, item in found.items()} == {"b": [0.25] * 4, "c": [0.25] * 2}
    assert not len(found["b"].breaks_s)
