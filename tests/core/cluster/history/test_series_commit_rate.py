"""The commit rate is correct although status messages are delayed."""

import numpy as np

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.history.trends import longest_gap_s
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from tests.core.cluster.ingest.test_connection_stats_resume import numbered_status
from tests.support.fold_driver import FoldDriver
from tests.support.polled_cluster import PolledCluster

RATE = SeriesKey("commit_rate", "", "value")


def beat(driver: FoldDriver, number: int) -> None:
    """Return the leader's status of this period. Ten entries per second are committed."""
    numbered_status(driver, "node1", number + 1, number, state="Leader", commit_index=50 * number)


def at_one_go(driver: FoldDriver, numbers: range) -> None:
    """Receive them a tenth of a millisecond apart."""
    for number in numbers:
        driver.now_ns += 100_000
        beat(driver, number)


def highest_rate(driver: FoldDriver) -> float:
    rates = driver.series.get(RATE)
    assert rates is not None
    return float(max(rates.values))


def live_for_three_beats() -> FoldDriver:
    driver = FoldDriver()
    driver.live("node1")
    for number in range(3):
        beat(driver, number)
        driver.wait(5)
    return driver


def test_replayed_statuses_give_no_commit_rate() -> None:
    driver = live_for_three_beats()
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED, 1)
    driver.wait(25)
    driver.live("node1")
    driver.text("node1", PING_FRAME, Kind.SENT)
    at_one_go(driver, range(3, 8))
    assert highest_rate(driver) == 10.0


def test_delayed_statuses_give_no_commit_rate() -> None:
    driver = live_for_three_beats()
    driver.wait(25)
    at_one_go(driver, range(3, 8))
    assert highest_rate(driver) == 10.0


def test_time_after_the_last_rate_is_a_gap_once_a_sample_is_overdue() -> None:
    times_s = np.arange(10.0)
    assert (longest_gap_s(times_s, 5, 11), longest_gap_s(times_s, 5, 29)) == (0, 20)


def test_rates_of_a_follower_are_not_connected_to_those_of_the_leader() -> None:
    cluster = PolledCluster(calm_s=3, connecting="a")
    cluster.connect("a")
    cluster.run(8)
    cluster.connect("a", Phase.BACKOFF, Cause.NO_RESPONSE)
    cluster.run(3)
    series = cluster.series.get(RATE)
    assert series is not None
    assert len(series.breaks_s) == 2, "a follower, the leader, and a follower again"
