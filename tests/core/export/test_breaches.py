"""Tests for threshold breaches in summaries and reports."""

import re
from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.core.export.report import write_report
from helios_desktop.core.export.summary import build_summary
from helios_desktop.core.model.threshold import Breach, Threshold
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.range_summary import summarize_range
from tests.support.breaches import BreachDriver, one_breach
from tests.support.reducer_driver import NS
from tests.support.reports import Element, read_page, record
from tests.support.spec_messages import GATEWAY, send_latency
from tests.support.timelines import build_live_timeline


def summary_of(driver: BreachDriver, until_ns: int | None = None) -> str:
    timeline = build_live_timeline(driver.observations, every=1_000)
    span = driver.observations[0].received_ns, until_ns or driver.now_ns + 1
    return plain_numbers(build_summary(summarize_range(timeline, [driver.state], span), [], UTC).text)


def test_breach_is_title_of_calm_range() -> None:
    text = summary_of(one_breach())

    assert text.startswith("Latency above 20 ms: peak 37 ms, for 15 s\n")
    assert "No outage was recorded during the breach." in text
    assert "no recorded end" not in text
    assert "- When: 2027-01-15 08:00:25 to 08:00:40 UTC\n" in text
    assert "- Cause" not in text


def test_open_breach_is_given_no_end() -> None:
    driver = BreachDriver()
    driver.exceed(25, 30, 37)

    assert "- When: From 2027-01-15 08:00:25 UTC; end not observed\n" in summary_of(driver)


def test_range_that_ends_inside_breach() -> None:
    driver = one_breach()

    assert "1 threshold breach had no recorded end in this range." in summary_of(driver, driver.now_ns - 35 * NS)


def test_spike_outranks_breach() -> None:
    driver = one_breach()
    send_latency(driver, 900)

    title, *lines = summary_of(driver).splitlines()

    assert title.startswith("Latency spike")
    assert title.endswith("; 1 threshold breach")
    assert lines[-1].endswith("Latency above 20 ms: peak 37 ms, for 15 s.")


@pytest.mark.slow
def test_elections_do_not_crowd_out_a_breach() -> None:
    driver = one_breach()
    send_latency(driver, 900)
    for term in range(6, 12):
        driver.data |= {"term": term}
        driver.run(10)

    text = summary_of(driver)

    assert "Latency above 20 ms: peak 37 ms, for 15 s." in text
    assert text.endswith("and 3 more: 2 elections and 1 latency spike")


def report_of(driver: BreachDriver, folder: Path) -> str:
    recording = record(folder / "a.helios", driver.observations)
    write_report(folder / "a.html", recording, zone=UTC, progress=lambda _share: None)
    return (folder / "a.html").read_text(encoding="utf-8")


def edges_of(bar: Element) -> tuple[float, float]:
    left, width = map(float, re.findall(r"([\d.]+)%", bar.attributes["style"]))
    return left, left + width


@pytest.mark.slow
def test_report_marks_only_breached_graph(tmp_path: Path) -> None:
    html = report_of(one_breach(), tmp_path)

    latency, commits = read_page(html).all(class_="graph")

    assert plain_numbers(latency.one(class_="threshold").text) == "alert above 20 ms"
    assert len(latency.all(class_="tint")) == 1
    assert commits.all(class_="tint") == commits.all(class_="threshold") == []
    assert "avg_value_ms&#34;: 37" in html


@pytest.mark.slow
def test_report_does_not_shade_time_without_data(tmp_path: Path) -> None:
    driver = BreachDriver()
    driver.exceed(25, 30)
    driver.relaunch(GATEWAY)
    driver.exceed(37)
    driver.recover()

    latency = read_page(report_of(driver, tmp_path)).all(class_="graph")[0]

    before, after = map(edges_of, latency.all(class_="tint"))
    assert (before[1], after[0]) == pytest.approx(edges_of(latency.one(class_="hatch")), abs=0.02)


@pytest.mark.slow
def test_report_adds_rate_of_breached_counter(tmp_path: Path) -> None:
    driver = BreachDriver()
    since_ns = driver.now_ns
    for total in range(1_000, 1_300, 50):
        driver.frame(GATEWAY, "custom_metrics", {"errors": {"type": "counter", "value": total}})
        driver.run(5)
    driver.breach = Breach("metric:counter:errors", Threshold(above=1), "errors above 1/s", since_ns, 10, "10/s")
    driver.report()

    page = read_page(report_of(driver, tmp_path))

    assert page.all(class_="graph-name")[-1].one("b").text == "10/s"
    assert len(page.all(class_="graph")[-1].all(class_="tint")) == 1
