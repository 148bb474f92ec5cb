"""The commit rate is correct although status messages are delayed."""

import numpy as np

from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.cluster.history.trends import longest_gap_s
from helios_desktop.core.model.observation import Cause, Kind, Phase
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from tests.core.cluster.ingest.test_connection_stats_resume import numbered_status
from tests.core.cluster.polled import PolledCluster
from tests.core.cluster.scene import Scene

RATE = SeriesKey("commit_rate", "", "value")


def beat(scene: Scene, number: int) -> None:
    """Return the leader's status of this period. Ten entries per second are committed."""
    numbered_status(scene, "node1", number + 1, number, state="Leader", commit_index=50 * number)


def at_one_go(scene: Scene, numbers: range) -> None:
    """Receive them a tenth of a millisecond apart."""
    for number in numbers:
        scene.now_ns += 100_000
        beat(scene, number)


def highest_rate(scene: Scene) -> float:
    rates = scene.series.get(RATE)
    assert rates is not None
    return float(max(rates.values))


def live_for_three_beats() -> Scene:
    scene = Scene()
    scene.live("node1")
    for number in range(3):
        beat(scene, number)
        scene.wait(5)
    return scene


def test_replayed_statuses_give_no_commit_rate() -> None:
    scene = live_for_three_beats()
    scene.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED, 1)
    scene.wait(25)
    scene.live("node1")
    scene.text("node1", PING_FRAME, Kind.SENT)
    at_one_go(scene, range(3, 8))
    assert highest_rate(scene) == 10.0


def test_delayed_statuses_give_no_commit_rate() -> None:
    scene = live_for_three_beats()
    scene.wait(25)
    at_one_go(scene, range(3, 8))
    assert highest_rate(scene) == 10.0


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
