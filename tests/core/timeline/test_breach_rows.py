"""Tests for the rows of threshold breaches."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.event_json import row_record
from helios_desktop.core.graphs.query import SAME_TIME_NS
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.threshold import Breach, CloseReason, Threshold
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.timeline.breach_rows import BreachRowBuilder, alerting_rows, alerting_text
from helios_desktop.core.timeline.change_text import describe_change
from helios_desktop.core.timeline.historical_health import historical_health
from helios_desktop.core.timeline.row import Query, Row, RowKind
from helios_desktop.core.timeline.timeline import Timeline, read_timeline
from helios_protocol.timestamps import format_timestamp
from tests.support.breaches import LATENCY_KEY, BreachDriver, one_breach
from tests.support.reducer_driver import NS
from tests.support.reports import record
from tests.support.spec_messages import GATEWAY
from tests.support.timelines import build_live_timeline, recorded_timeline, rows_of

THRESHOLDS = Query(frozenset({RowKind.THRESHOLDS}))


def only_breach(timeline: Timeline) -> Row:
    (row,) = rows_of(timeline, THRESHOLDS)
    return row


def test_breach_is_one_row_with_its_worst_message(tmp_path: Path) -> None:
    observations = one_breach().observations

    with recorded_timeline(observations, tmp_path / "a.journal") as recorded:
        for timeline in (recorded, build_live_timeline(observations, every=10)):
            ((row, event),) = timeline.with_events(THRESHOLDS)
            assert row.text == "Latency above 20 ms: peak 37 ms."
            assert (row.end_ns, row.focus_ns) == (row.at_ns + 15 * NS, row.at_ns + 10 * NS + SAME_TIME_NS)
            assert ['"avg_value_ms": 37' in message.text for message in event.evidence] == [True]
            assert [listed for listed in rows_of(timeline) if "Latency" in listed.text] == [row]
            assert (timeline.counts(EventFilter())[RowKind.FAULTS], timeline.incidents()) == (0, [])


def test_json_keys() -> None:
    ((row, event),) = build_live_timeline(one_breach().observations, every=100).with_events(THRESHOLDS)

    json = row_record(row, event)

    assert (json["type"], json["kind"], json["duration_s"]) == ("threshold_crossed", "thresholds", 15)
    assert [message["type"] for message in json["evidence"]] == ["latency"]
    expected = {"graph": LATENCY_KEY, "above": 20, "below": None, "worst": 37, "until": format_timestamp(row.end_ns)}
    assert json["data"].items() >= expected.items()


def test_row_and_event_are_warnings_like_the_alert() -> None:
    driver = one_breach()
    (opening,) = (event for event in driver.events if event.type == "threshold_crossed")

    row = only_breach(build_live_timeline(driver.observations, every=100))

    assert row.severity is opening.severity is Severity.WARNING


def test_focus_is_not_before_the_worst_message() -> None:
    """A sample's time is a float, which can be rounded to before the spike that the same message starts."""
    driver = BreachDriver()
    driver.calm(3)
    message_ns = driver.now_ns
    driver.exceed(900)
    driver.report(worst_ns=message_ns - 100)
    driver.recover()
    timeline = build_live_timeline(driver.observations, every=100)

    past = historical_health(driver.state, only_breach(timeline).focus_ns, timeline.periods(), driver.state)

    assert past.health.headline == "Latency was high"


def test_open_breach_is_ongoing_only_while_monitored(tmp_path: Path) -> None:
    driver = BreachDriver()
    driver.exceed(25, 37)

    live = only_breach(build_live_timeline(driver.observations, every=10))
    with recorded_timeline(driver.observations, tmp_path / "a.journal") as timeline:
        recorded = only_breach(timeline)

    assert (live.is_lasting, live.focus_ns, live.text) == (True, None, "Latency above 20 ms: peak 37 ms.")
    assert (recorded.is_lasting, recorded.text) == (False, "Latency above 20 ms: peak 37 ms. End not recorded.")
    assert recorded.duration == f"> {live.duration}"


def test_removed_threshold_is_named() -> None:
    driver = BreachDriver()
    driver.exceed(37)
    driver.report(until_ns=driver.now_ns, is_closed=True, reason=CloseReason.REMOVED)

    assert only_breach(build_live_timeline(driver.observations, every=100)).rest == "The threshold was removed."


@pytest.mark.slow
def test_breach_stays_one_row_across_relaunch() -> None:
    driver = BreachDriver()
    driver.exceed(25)
    driver.relaunch(GATEWAY)
    driver.exceed(37)
    driver.recover()

    row = only_breach(build_live_timeline(driver.observations))

    assert (row.breach.worst, row.duration_ns) == (37, 70 * NS)


@pytest.mark.slow
def test_run_without_earlier_state_leaves_end_unknown(tmp_path: Path) -> None:
    first = BreachDriver()
    first.exceed(25, 30)
    second = BreachDriver()
    second.observations.clear()
    second.now_ns += 600 * NS
    second.live(GATEWAY)
    second.exceed(37)

    with JournalReader(record(tmp_path / "a.helios", first.observations, second.observations)) as reader:
        rows = rows_of(read_timeline(reader), THRESHOLDS)

    assert [(row.breach.worst, row.is_end_missed) for row in rows] == [(30, True), (37, True)]


def test_open_breach_needs_no_event() -> None:
    driver = BreachDriver()
    driver.exceed(37)

    (row,) = BreachRowBuilder().rows(driver.state, driver.now_ns)

    assert row.breach == driver.breach


def test_clock_correction_does_not_split_row() -> None:
    driver = BreachDriver()
    driver.exceed(37)
    driver.report(since_ns=driver.breach.since_ns - 3 * NS)
    driver.recover()

    assert only_breach(build_live_timeline(driver.observations, every=100)).duration_ns == 8 * NS


def test_past_rows_are_reused_until_their_events_are_dropped() -> None:
    driver = one_breach()
    driver.exceed(25)
    builder = BreachRowBuilder()
    for number, event in enumerate(driver.events):
        if isinstance(event.body, Breach):
            builder.add(number, event.body, event.at_ns)
    past_row, _open_row = builder.rows(driver.state, driver.now_ns)

    driver.exceed(40)
    rows = builder.rows(driver.state, driver.now_ns)

    assert rows[0] is past_row
    assert rows[1].breach.worst == 40
    builder.keep(lambda _number: False)
    assert builder.rows(ClusterState(), driver.now_ns) == []


@pytest.mark.slow
@pytest.mark.parametrize(("until_s", "is_end_missed"), [(13, True), (100, False)])
def test_saved_range_that_begins_inside_breach(tmp_path: Path, until_s: int, is_end_missed: bool) -> None:
    observations = one_breach().observations
    since_ns = only_breach(build_live_timeline(observations, every=100)).at_ns
    whole = record(tmp_path / "whole.helios", observations)

    save(whole, tmp_path / "part.helios", since_ns, since_ns=since_ns + 7 * NS, until_ns=since_ns + until_s * NS)

    with JournalReader(tmp_path / "part.helios") as reader:
        row = only_breach(read_timeline(reader))
    assert (row.at_ns, row.is_end_missed) == (since_ns, is_end_missed)


def test_end_of_breach_keeps_the_case_of_its_metric() -> None:
    breach = Breach("metric:gauge:queue", Threshold(above=5), "queue above 5", 1, 7, "7", is_closed=True)
    event = inferred("threshold_ended", "", breach, tick(2), before=None)

    assert describe_change(event).subject == "queue above 5 ended: peak 7."


def test_minimum_duration_leaves_out_time_without_data():
    driver = BreachDriver()
    driver.exceed(25, 30, 37, 38)
    driver.report(unobserved_ns=12 * NS)
    driver.recover()

    row = only_breach(build_live_timeline(driver.observations))

    assert (row.duration, row.shortest_ns, row.duration_ns) == ("> 8\xa0s", 8 * NS, 20 * NS)
    assert row.rest == "No data for 12\xa0s of this period."


def test_many_open_breaches_are_counted_and_the_newest_are_named() -> None:
    breaches = {key: Breach(key, Threshold(above=1), key, since_ns, 2, "2") for since_ns, key in enumerate("abcde")}
    breaches["e"] = replace(breaches["e"], until_ns=5, is_end_seen=True)

    rows = alerting_rows(ClusterState(breaches=breaches), 9)

    assert alerting_text(rows) == "5 thresholds crossed, including d, c and b"
    assert alerting_text(rows[2:]) == "e (recovering), b and a"
    assert alerting_text([]) == ""
