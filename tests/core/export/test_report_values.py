"""Tests for report memory use and value formatting."""

import gc
import tracemalloc
from datetime import UTC
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from helios_desktop.core.export.report import write_report
from helios_desktop.core.text.formatting import TimeFormatter
from helios_desktop.core.text.sentences import names_text
from helios_protocol.timestamps import NS
from tests.support.examples import IS_FUZZING
from tests.support.reducer_driver import THREE, latency, peer, three_node_driver
from tests.support.reports import record, report


def peak_bytes(path: Path, observations: int) -> int:
    """Return the peak memory use of a report with this number of observations."""
    if not path.exists():
        driver = three_node_driver()
        leader = "node1"
        term = 1
        beats = 0
        while len(driver.observations) < observations:
            beats += 1
            if beats % 200 == 0:
                term += 1
                leader = THREE[term % 3]
            driver.beat(leader, term, 100 * beats)
            driver.frame(leader, "latency", latency(*(peer(other) for other in THREE if other != leader)))
            driver.wait(1)
            driver.events.clear()
        record(path, driver.observations)
        del driver
    gc.collect()
    tracemalloc.start()
    try:
        write_report(path.with_suffix(".html"), path, zone=UTC, progress=lambda _share: None)
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


@pytest.mark.slow
@pytest.mark.fuzz
def test_memory_use_does_not_grow_with_the_recording(tmp_path: Path) -> None:
    peak_bytes(tmp_path / "first.helios", 200)  # imports modules and loads the template
    large_count = 100_000 if IS_FUZZING else 5_000
    peak_of_few, peak_of_many = (peak_bytes(tmp_path / f"{count}.helios", count) for count in (1_500, large_count))
    # The shorter recording does not reach the limits for events, evidence and samples.
    assert peak_of_many < peak_of_few + 14_000_000, f"{peak_of_few} bytes, then {peak_of_many}"


def test_times_have_a_date_if_the_range_has_several_days() -> None:
    start_ns = 1_800_000_000 * NS  # 2027-01-15T08:00:00Z
    assert TimeFormatter(UTC, start_ns, start_ns + NS).time(start_ns) == "08:00:00.000"
    assert TimeFormatter(UTC, start_ns, start_ns + 86_400 * NS).time(start_ns + 5_000_000) == "01-15 08:00:00.005"
    assert TimeFormatter(UTC, start_ns, start_ns + 400 * 86_400 * NS).time(start_ns) == "2027-01-15 08:00:00.000"


def test_range_over_the_end_of_summer_time_has_both_offsets() -> None:
    clock = TimeFormatter(ZoneInfo("Europe/Berlin"), 1_792_880_000 * NS, 1_792_900_000 * NS)
    assert clock.zone_name == "Europe/Berlin (UTC+02:00, later UTC+01:00)"
    assert [clock.full(at * NS)[11:] for at in (1_792_889_999, 1_792_890_000)] == [
        "02:59:59.000 UTC+02:00",
        "02:00:00.000 UTC+01:00",
    ]
    assert [clock.time(at * NS) for at in (1_792_888_200, 1_792_891_800)] == [
        "02:30:00.000 UTC+02:00",
        "02:30:00.000 UTC+01:00",
    ]
    assert clock.span() == "25 October 2026, 00:13 UTC+02:00 to 04:46 UTC+01:00"


def test_names_are_listed_as_in_a_sentence() -> None:
    assert [names_text(names) for names in ([], ["a"], ["a", "b"], ["a", "b", "c"])] == [
        "",
        "a",
        "a and b",
        "a, b and c",
    ]


@pytest.mark.slow
def test_term_beside_the_graph_of_all_terms_is_the_last(tmp_path: Path) -> None:
    driver = three_node_driver()
    for term, (lost, leader) in enumerate([("node1", "node2"), ("node2", "node3")], 2):
        for second in range(0, 400, 5):
            driver.wait(5)
            is_down = 100 <= second < 140
            driver.beat(*((leader, term) if second >= 110 else (lost, term - 1)), but=(lost,) if is_down else ())

    page = report(record(tmp_path / "a.helios", driver.observations))

    (label,) = (label for label in page.all(class_="graph-name") if label.text.startswith("Term"))
    assert label.one("b").text == "3"
