"""Links between members that run and take part."""

import pytest

from helios_desktop.core.model.health import Health, Writes
from tests.core.cluster.polled import PolledCluster


def test_followers_that_are_cut_from_each_other_are_named() -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", cut="c")
    cluster.run(8)
    assert cluster.found == [("broken_link", "bc")]
    assert (cluster.state.health.level, cluster.state.health.writes) == (Health.DEGRADED, Writes.WORKING)
    cluster.change("b", cut="")
    cluster.run(32)
    assert cluster.story == [("broken_link", "bc", True)]


def test_links_to_a_partitioned_member_are_not_counted_even_after_it_is_back() -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", cut="ac", leader="", syncs=0, commits=False)
    cluster.run(20)
    cluster.change("b", cut="", leader="a", syncs=10, commits=True)
    cluster.run(20)
    assert cluster.story == [("partitioned", "b", True)]


def test_links_that_return_later_than_their_member_are_no_second_incident() -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", cut="ac", leader="", syncs=0, commits=False)
    cluster.run(20)
    cluster.change("b", cut="c", leader="a", syncs=10, commits=True)
    cluster.run(18)
    assert cluster.found == []
    cluster.run(18)
    assert cluster.found == [("broken_link", "bc")]


def test_link_that_is_missed_before_its_member_is_no_broken_link() -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", cut="ac")
    cluster.run(2)
    cluster.change("b", leader="", syncs=0, commits=False)
    for _second in range(10):
        assert "broken_link" not in dict(cluster.found)
        cluster.run(1)


def test_links_that_fail_in_turn_name_all_their_members_and_packet_loss() -> None:
    cluster = PolledCluster(size=5, calm_s=20)
    for node, peer, seconds in (("b", "c", 8), ("d", "e", 8)):
        cluster.change(node, cut=peer)
        cluster.run(seconds)
        cluster.change(node, cut="")
    cluster.run(30)
    assert cluster.story == [("broken_link", "bcde", True)]
    assert any("packet loss" in one.text for one in cluster.incidents[0].clues)


def test_links_are_not_well_again_before_the_elections_end() -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", cut="c")
    cluster.run(8)
    cluster.change("b", cut="")
    cluster.run(4)
    elected_ns = cluster.now_ns
    cluster.change("abc", term=3)
    cluster.run(30)
    (incident,) = cluster.incidents
    assert (incident.until_ns or 0) > elected_ns


@pytest.mark.parametrize(("cut_s", "story"), [(7, ("broken_link", "bc", True)), (25, ("partitioned", "d", True))])
def test_member_that_is_cut_off_after_links_failed_names_their_incident_only_if_that_lasts(
    cut_s: int, story: tuple[str, str, bool]
) -> None:
    cluster = PolledCluster(size=5, calm_s=20)
    cluster.change("b", cut="c")
    cluster.run(16)
    cluster.change("b", cut="")
    cluster.run(2)
    cluster.change("d", cut="abce", leader="", syncs=0, commits=False)
    cluster.run(cut_s)
    assert ("partitioned", "d") in cluster.found
    cluster.change("d", cut="", leader="a", syncs=10, commits=True)
    cluster.run(40)
    assert cluster.story == [story]
