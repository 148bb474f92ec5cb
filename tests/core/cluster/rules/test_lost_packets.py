"""Heartbeats arrive, but entries do not."""

import pytest

from tests.core.cluster.polled import PolledCluster


@pytest.mark.parametrize("followers", ["b", "bc"])
def test_followers_that_get_no_entries_are_named(followers: str) -> None:
    cluster = PolledCluster()
    cluster.change(followers, syncs=0, commits=False)
    if followers == "bc":
        cluster.change("a", commits=False, pending=4)
    cluster.run(8)
    assert cluster.found == [("lost_packets", followers)]
    assert cluster.incidents[0].is_probable
    cluster.change("abc", syncs=10, commits=True, pending=0)
    cluster.run(20)
    assert cluster.story == [("lost_packets", followers, True)]
