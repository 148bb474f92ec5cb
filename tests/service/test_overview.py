"""The histories of incidents in the web page's data."""

import json

import pytest

from helios_desktop.core.diagnosis.incidents.rows import open_rows
from helios_desktop.core.timeline.fault_rows import rows_of_incident
from helios_desktop.service.overview import MAX_EVENTS, OverviewStream
from tests.support.etcd.outages import OutageCluster

pytestmark = pytest.mark.slow


def test_single_event_has_no_history() -> None:
    cluster = OutageCluster()
    cluster.restart("c")

    assert cluster.describe()["histories"] == [None]


def test_outage_is_listed_with_its_causes() -> None:
    cluster = OutageCluster()
    cluster.fail("c")
    cluster.run(60)
    cluster.lose_quorum()

    overview = cluster.describe()

    (incident,) = overview["incidents"]
    first_failure, _second_failure, outage = sorted(
        overview["histories"][0]["events"], key=lambda event: (event["id"].startswith("outage"), event["since"])
    )
    assert first_failure["since"] < incident["since"] == outage["since"]


def test_history_matches_the_timeline() -> None:
    cluster = OutageCluster()
    cluster.restart("c")
    cluster.lose_quorum()
    (row,) = open_rows(cluster.state, cluster.now_ns)

    overview = cluster.describe()

    (incident,) = overview["incidents"]
    (history,) = overview["histories"]
    assert incident["text"] == incident["heading"].removesuffix(".") + " (+1 more event)."
    assert [event["text"] for event in history["events"]] == [event.text for event in rows_of_incident(row)]
    assert history["omitted"] == 0


def test_repeats_of_one_fault_are_listed() -> None:
    cluster = OutageCluster()
    cluster.flap(2)
    cluster.run(120)

    (history,) = cluster.describe()["histories"]

    assert len(history["events"]) == 2


def test_long_history_keeps_the_ongoing_and_the_latest_events() -> None:
    cluster = OutageCluster(size=5)
    cluster.fail("e")
    cluster.run(5)
    cluster.flap(MAX_EVENTS + 5)
    (row,) = open_rows(cluster.state, cluster.now_ns)
    timeline = sorted(rows_of_incident(row), key=lambda event: event.at_ns)
    ongoing = {event.key for event in timeline if event.is_lasting}

    (history,) = cluster.describe()["histories"]

    listed = [event["id"] for event in history["events"]]
    assert timeline[0].is_lasting
    assert ongoing <= set(listed)
    assert listed[-1] == timeline[-1].key
    assert (len(listed), history["omitted"]) == (MAX_EVENTS, len(timeline) - MAX_EVENTS)
    assert len(json.dumps(history)) < 8_000


def test_histories_are_sent_only_when_they_change() -> None:
    cluster = OutageCluster()
    cluster.restart("c")
    stream = OverviewStream(cluster.describe)
    cluster.lose_quorum()
    assert "histories" in stream.periodic_message().body

    cluster.run(3)
    assert "histories" not in stream.periodic_message().body

    cluster.connect("b")
    cluster.run(10)
    assert "histories" in stream.periodic_message().body
