"""A large rise in latency is one row, which leads to the message with its figure."""

from collections.abc import Iterable
from itertools import accumulate
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.cluster.history.series import SeriesKey
from helios_desktop.core.graphs.query import read_message
from helios_desktop.core.model.formatting import plain_numbers
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.timeline.row import Row
from helios_desktop.core.timeline.timeline import Timeline
from tests.support.reducer_driver import NS, ReducerDriver, latency, peer, three_live
from tests.support.spec_messages import GATEWAY, Guide, reconnect
from tests.support.timelines import followed, journal_of, recorded, rows_of

CALM = [2.5] * 5


def send(guide: Guide, average_ms: float, count: int = 100) -> None:
    stats = {"count": count, "avg_value_ms": average_ms, "min_value_ms": 0.1, "max_value_ms": 2_000}
    guide.frame(GATEWAY, "latency", {"aggregated": {"append_entries": stats}})
    guide.run(5)


def sent(averages_ms: Iterable[float], calls: int = 0) -> Guide:
    """Return a server that has sent these averages, with so many new `calls` each."""
    guide = Guide()
    for number, average_ms in enumerate(averages_ms):
        send(guide, average_ms, 100 + calls * number)
    return guide


def rises(timeline: Timeline) -> list[Row]:
    return [row for row in rows_of(timeline) if row.type.startswith("latency")]


def test_rise_has_its_peak_its_duration_and_its_message_but_is_no_incident(tmp_path: Path) -> None:
    guide = sent([*CALM, 60, 103, 40, 70, *CALM])
    with recorded(guide.observations, tmp_path / "a.journal") as stored:
        for timeline in (stored, followed(guide.observations)):
            (row,) = rises(timeline)
            assert (
                plain_numbers(f"{row.text} {row.duration}")
                == "Latency of append_entries on node1 rose to 103 ms (usually 2.5 ms). 20 s"
            )
            event = timeline.event(row.event or 0)
            assert event is not None
            assert '"avg_value_ms": 103' in event.observation.text
            assert timeline.incidents() == []


@pytest.mark.parametrize(
    "averages_ms", [[*CALM, 49], [20, 20, 20, 20, 199], [900] * 6, [2.5, 900, 900], [-5, -5, -5, 60]], ids=str
)
def test_small_rise_or_unknown_usual_value_has_no_row(averages_ms: list[float]) -> None:
    assert rises(followed(sent(averages_ms).observations)) == []


def test_usual_latency_of_a_rise_is_the_median_over_time() -> None:
    guide = sent([2.5])
    guide.run(50)
    for average_ms in (20, 21, 22, 900):
        send(guide, average_ms)
    (row,) = rises(followed(guide.observations))
    assert "usually 2.5 ms" in plain_numbers(row.text)


def test_rise_lasts_through_a_checkpoint_but_not_beyond_its_connection() -> None:
    guide = sent([*CALM, 900, 800])
    assert [row.is_lasting for row in rises(followed(guide.observations))] == [True]
    assert restore(store(guide.state)).observers[GATEWAY].latency_levels == guide.observer(GATEWAY).latency_levels
    guide.phase(GATEWAY, Phase.BACKOFF, Cause.REFUSED, 1)
    guide.wait(30)
    (row,) = rises(followed(guide.observations))
    assert row.is_lasting is False
    assert plain_numbers(row.duration) == "> 5 s"
    assert row.rest == "Its end was not recorded."


def test_rise_in_totals_is_found_and_its_calculation_is_shown(tmp_path: Path) -> None:
    means_ms = [*[2.125] * 7, 102.125, 2.125]
    guide = sent((total / count for count, total in enumerate(accumulate(means_ms), 1)), calls=100)
    (row,) = rises(followed(guide.observations))
    assert "rose to 102 ms" in plain_numbers(row.text)
    assert guide.latency("append_entries", "avg").values.max() == 14.625
    with journal_of(guide.observations, tmp_path / "a.journal") as reader:
        found = read_message(reader, SeriesKey("rpc_range", "append_entries", "interval mean"), row.at_ns)
    assert found is not None
    assert found[1].endswith("(800 × 14.625 − 700 × 2.125) ms / 100 new calls ≈ 102\xa0ms")


def test_total_that_is_still_high_after_a_reconnect_is_no_new_rise() -> None:
    guide = Guide()
    for count, total_ms in enumerate(accumulate([*[2.125] * 7, 1_902.125, *[2.125] * 8]), 1):
        if count == 11:
            reconnect(guide)
        send(guide, total_ms / count, 100 * count)
    assert len(rises(followed(guide.observations))) == 1


def test_value_that_is_only_sent_when_it_changes_can_rise_until_its_rpc_is_idle() -> None:
    guide = sent([2.5])
    guide.run(60)
    send(guide, 900)
    for _message in range(8):
        send(guide, 0, count=0)
    assert [row.is_lasting for row in rises(followed(guide.observations))] == [False]


def test_rise_at_the_end_of_a_recording_has_its_least_duration(tmp_path: Path) -> None:
    with recorded(sent([*CALM, 900, 900, 900]).observations, tmp_path / "a.journal") as timeline:
        assert [plain_numbers(row.duration) for row in rises(timeline)] == ["> 10 s"]


def with_medians(medians_ms: Iterable[float]) -> ReducerDriver:
    """Return a cluster whose leader has reported these medians for node2, while node3 stayed fast."""
    driver = three_live()
    for number, median_ms in enumerate(medians_ms, 1):
        driver.wait(5)
        driver.beat(commit=100 + number)
        peers = [peer("node2", p50=median_ms), peer("node3")]
        for follower in peers:
            follower["aggregated"] = follower["append_entries"] | {"count": 100 * number}
            follower["last_contact_unix"] = driver.now_ns // NS
        driver.frame("node1", "latency", latency(*peers))
    return driver


def test_rise_to_one_follower_names_it() -> None:
    (row,) = rises(followed(with_medians([*CALM, 80, 82, 81, *CALM]).observations))
    assert plain_numbers(row.text) == "Median latency from node1 to node2 rose to 82 ms (usually 2.5 ms)."
    assert row.duration_ns == 15 * NS


@pytest.mark.parametrize(("aftermath_ms", "row_count"), [(2.5, 0), (80, 1)])
def test_rise_has_a_row_beside_a_fault_only_if_it_lasts_far_longer(aftermath_ms: float, row_count: int) -> None:
    timeline = followed(with_medians([*CALM, *[400] * 5, *[aftermath_ms] * 15, *CALM]).observations)
    assert len(timeline.incidents()) == 1
    assert len(rises(timeline)) == row_count
