"""Tests that a report's statements agree with each other: the recovery, the gaps and the time zone."""

import re
from datetime import UTC, timedelta, timezone
from pathlib import Path

import pytest

from helios_desktop.core.model.delivery import delivery_observation
from helios_desktop.core.recordings.saving import reanalyze
from helios_desktop.core.text.formatting import plain_numbers
from tests.replays.sequences.recording import RECORDINGS, read_recording
from tests.support.deliveries import SENT
from tests.support.reducer_driver import NS, STOPPED, THREE, ReducerDriver
from tests.support.reports import real_recording, record, report, section, summary_paragraphs

pytestmark = pytest.mark.slow


def play(driver: ReducerDriver, seconds: int, but: tuple[str, ...] = ()) -> None:
    for _second in range(seconds):
        driver.beat_with_contacts(but=but)
        driver.wait(1)


def recovered_cluster() -> ReducerDriver:
    """Return a cluster in which node3 was down from 08:00:05 to 08:00:21, and that has been well since."""
    driver = ReducerDriver(*THREE)
    play(driver, 5)
    driver.frame("node3", "error", STOPPED)
    play(driver, 15, but=("node3",))
    play(driver, 30)
    return driver


def status_of(recording: Path) -> str:
    return plain_numbers(summary_paragraphs(report(recording))["Status"])


@pytest.mark.parametrize(
    ("absence", "gap"),
    [
        ("restart", "1 min between 08:00:50"),
        ("relaunch", "1 min 1 s between 08:00:49"),
        ("sleep", "1 min between 08:00:50"),
    ],
)
def test_healthy_since_the_recovery_despite_a_later_gap(tmp_path: Path, absence: str, gap: str) -> None:
    driver = recovered_cluster()
    first_run = list(driver.observations)
    if absence == "sleep":
        driver.now_ns += 60 * NS
        driver.tick()
    else:
        driver.relaunch(*THREE, away_s=60)
    play(driver, 30)
    runs = [first_run, driver.observations[len(first_run) :]] if absence == "restart" else [driver.observations]

    assert status_of(record(tmp_path / "run.helios", *runs)) == (
        "Healthy since 08:00:21, as far as observed; node1 is leader. "
        f"No data for {gap} and 08:01:50. No writes for 30 s."
    )


def test_gap_before_the_recovery_is_no_caveat(tmp_path: Path) -> None:
    driver = ReducerDriver(*THREE)
    play(driver, 5)
    driver.relaunch(*THREE, away_s=60)
    play(driver, 20)
    driver.frame("node3", "error", STOPPED)
    play(driver, 15, but=("node3",))
    play(driver, 30)

    assert (
        status_of(record(tmp_path / "run.helios", driver.observations))
        == "Healthy since 08:01:41; node1 is leader. No writes for 1 min 5 s."
    )


@pytest.mark.parametrize(("silent_s", "first_status"), [(0, "08:10:05"), (4, "08:10:09"), (60, "08:11:05")])
def test_healthy_since_the_first_status_after_a_launch(tmp_path: Path, silent_s: int, first_status: str) -> None:
    driver = ReducerDriver(*THREE)
    play(driver, 4)
    driver.frame("node3", "uptime", {"current_uptime": "1h0m0s", "total_sessions": 1})
    play(driver, 1)
    first_run = list(driver.observations)
    driver.relaunch(*THREE, away_s=600)
    driver.wait(silent_s)
    play(driver, 1)
    driver.frame("node3", "uptime", {"current_uptime": "5m0s", "total_sessions": 2})
    play(driver, 30)
    runs = record(tmp_path / "runs.helios", first_run, driver.observations[len(first_run) :])
    reanalyze(runs, tmp_path / "continued.helios", driver.now_ns, lambda _done: None)  # as a launch continues a run

    assert (
        status_of(tmp_path / "continued.helios")
        == f"Healthy since {first_status}; node1 is leader. No writes for 31 s."
    )


def test_recovery_during_a_gap_is_not_dated(tmp_path: Path) -> None:
    driver = ReducerDriver(*THREE)
    play(driver, 5)
    driver.frame("node3", "error", STOPPED)
    play(driver, 15, but=("node3",))
    driver.relaunch(*THREE, away_s=60)
    play(driver, 30)

    assert (
        status_of(record(tmp_path / "run.helios", driver.observations))
        == "Healthy; node1 is leader. No writes for 30 s. The end of an incident was not recorded."
    )


def test_downtime_is_an_interruption_and_no_gap(tmp_path: Path) -> None:
    page = report(real_recording(tmp_path, "etcd-next-restarted-too-early"))

    head, *rows = section(page, "Data quality").all("tr")
    labels = [cell.text for cell in head.all("th")][1:]
    assert summary_paragraphs(page)["Monitoring coverage"].endswith("No gaps.")
    assert "Gaps" not in labels
    assert [row.all("td")[labels.index("Interruptions")].text for row in rows] == ["1", "0", "1"]


def test_all_times_are_in_the_named_zone(tmp_path: Path) -> None:
    """Raw messages are quoted verbatim, and commands give UTC explicitly, because they run on another host."""
    observations = list(read_recording(RECORDINGS / "etcd-next-restarted-too-early.json.xz").observations)
    observations.append(delivery_observation(observations[-1].received_ns, SENT))
    recording = record(tmp_path / "run.helios", observations)

    def hours(zone: timezone) -> set[str]:
        page = report(recording, zone=zone)
        assert {"Evidence", "What to do", "Notifications"} <= {heading.text for heading in page.all("h2")}
        html = recording.with_suffix(".html").read_text(encoding="utf-8")
        html = re.sub(r'(?s)<(style|pre|code)\b.*?</\1>|datetime="[^"]*"|Report generated.*', "", html)
        return set(re.findall(r"(?<![\d:.+])(\d\d):\d\d\b", html))

    zone = timezone(timedelta(hours=5, minutes=30))
    assert hours(UTC) == {"02"}
    assert hours(zone) == {"07"}
    page = report(recording, zone=zone)
    assert summary_paragraphs(page)["When"].endswith(" UTC+05:30")
    assert {axis.text for axis in page.all(class_="axis")} == {"UTC+05:30"}
