"""The graphs that rules declare get a sample with each measurement."""

from helios_desktop.core.cluster.rules import GRAPHS
from tests.core.cluster.polled import QUOTA, PolledCluster


def test_each_member_has_a_series_for_the_graphs_of_rules() -> None:
    cluster = PolledCluster(2, calm_s=0)
    cluster.change("b", size=QUOTA // 4, syncs=6)
    cluster.run(6)
    found = {
        key.name: series.values.tolist()
        for key, series in cluster.series.items()
        if (key.kind, key.observer) == ("measured", "b:1")
    }
    assert (found["quota"], found["syncs"]) == ([25, 25, 25], [3, 3])
    assert found.keys() == GRAPHS.keys() - {"backend_commit"}
