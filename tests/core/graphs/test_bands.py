"""Tests for graph bands: red for confirmed or probable outages, hatched for disconnections."""

import pytest

from helios_desktop.core.cluster.state import ClusterState, NoDataSpan
from helios_desktop.core.graphs.bands import Band, bands
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.model.outage import Certainty, Outage
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.subscription import subscribe_frame
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.support.spec_messages import GATEWAY, SpecDriver


def bands_of(state: ClusterState) -> list[Band]:
    return bands([GraphPeriod(0, state.now_ns, state, {})], 0, state.now_ns)


def test_handover_has_a_band_for_as_long_as_its_label_says() -> None:
    driver = SpecDriver()
    driver.run(30)
    seen_ns = driver.now_ns
    driver.data |= {"state": "Follower", "leader": "node2", "term": 6}
    driver.run(30)
    (band,) = bands_of(driver.state)
    (outage,) = driver.state.outages
    assert band.until_ns - band.since_ns == outage.longest_ns
    assert band.until_ns == seen_ns
    assert band.proved_ns is None
    assert band.text == outage.phrase


@pytest.mark.parametrize(
    ("certainty", "lasted_s", "ended_s", "may_be_over", "red_until_s"),
    [
        (Certainty.PROVED, 14, 17, False, 14),
        (Certainty.PROVED, 14, None, False, 14),
        (Certainty.LOCAL, 18, 22, False, None),
        (Certainty.LOCAL, 19, 22, False, 19),
        (Certainty.PROBABLE, 14, 17, False, 14),
        (Certainty.PROBABLE, 11, 17, False, None),
        (Certainty.PROBABLE, 11, None, False, 40),
        (Certainty.PROBABLE, 14, None, True, 14),
    ],
)
def test_only_the_certain_part_of_a_harmful_outage_is_red(
    certainty: Certainty, lasted_s: int, ended_s: int | None, may_be_over: bool, red_until_s: int | None
) -> None:
    outage = Outage(
        TimeBounds(8 * NS, 11 * NS),
        lasted_s * NS,
        ended_s and ended_s * NS,
        certainty=certainty,
        may_be_over=may_be_over,
    )
    (band,) = bands([GraphPeriod(0, 40 * NS, ClusterState(outages=(outage,)), {})], 0, 41 * NS)
    assert ("probably" in band.text) is (outage.is_probable and red_until_s is not None)
    assert band == (8 * NS, (ended_s or 40) * NS, outage, red_until_s and (11 * NS, red_until_s * NS))


def test_lost_connection_is_a_band_also_after_it_is_back() -> None:
    driver = SpecDriver()
    last_ns = driver.now_ns - 5 * NS
    driver.phase(GATEWAY, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(20)
    driver.live(GATEWAY)
    driver.run(10)
    assert bands_of(driver.state) == [Band(last_ns, last_ns + 25 * NS)]


def test_disconnect_stays_hatched_next_to_status_off() -> None:
    driver = SpecDriver()
    last_ns = driver.now_ns - 5 * NS
    driver.phase(GATEWAY, Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(60)
    driver.live(GATEWAY)
    off_ns = driver.now_ns
    driver.text(GATEWAY, subscribe_frame(frozenset(Topic) - {Topic.STATUS}), Kind.SENT)
    driver.wait(20)
    assert bands_of(driver.state) == [Band(last_ns, off_ns)]


def test_outage_that_two_periods_know_is_not_drawn_twice() -> None:
    state = ClusterState(now_ns=40, outages=(Outage(TimeBounds(8, 11), 14, 17),))
    assert len(bands([GraphPeriod(0, 20, state, {}), GraphPeriod(20, 40, state, {})], 0, 40)) == 1


def test_bands_clipped_to_period_and_skip_status_off() -> None:
    blind = tuple(NoDataSpan(since * NS, until * NS) for since, until in ((5, 15), (30, 90), (100, 130), (140, 170)))
    off = tuple(Gap("", "topic_off", since * NS, until * NS, Topic.STATUS) for since, until in ((50, 60), (105, 125)))
    periods = [
        GraphPeriod(10 * NS, 150 * NS, ClusterState(blind_spans=blind, off_spans=off), {}),
        GraphPeriod(151 * NS, 180 * NS, ClusterState(), {}),
        GraphPeriod(190 * NS, 200 * NS, ClusterState(), {}),
    ]
    every = [Band(since * NS, until * NS) for since, until in ((10, 15), (30, 50), (60, 90), (140, 150), (180, 190))]
    assert sorted(bands(periods, 0, 200 * NS)) == every
    assert sorted(bands(periods, 40 * NS, 140 * NS)) == every[1:3]
    outage = Outage(TimeBounds(1, 2), NS, NS)
    assert bands([GraphPeriod(10, 20, ClusterState(outages=(outage,)), {})], 0, 40) == [Band(10, 20, outage, (10, 20))]


def test_uncertain_outage_end_is_not_red() -> None:
    outage = Outage(TimeBounds(8, 11), 14, 30)
    assert bands([GraphPeriod(20, 40, ClusterState(outages=(outage,)), {})], 0, 40) == [Band(20, 30, outage)]
