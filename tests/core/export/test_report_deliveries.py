"""Tests for the report's list of notifications."""

from datetime import UTC
from pathlib import Path

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.delivery import delivery_observation
from helios_desktop.core.text.formatting import time_text
from tests.support.breaches import LATENCY_KEY, BreachDriver
from tests.support.deliveries import SENT
from tests.support.reducer_driver import STOPPED, THREE, ReducerDriver
from tests.support.reports import record, report, section

pytestmark = pytest.mark.slow


def play(driver: ReducerDriver, seconds: int, but: tuple[str, ...] = ()) -> None:
    for _second in range(seconds):
        driver.beat_with_contacts(but=but)
        driver.wait(1)


def test_report_says_when_someone_was_told(tmp_path: Path) -> None:
    driver = ReducerDriver(*THREE)
    play(driver, 5)
    driver.frame("node3", "error", STOPPED)
    play(driver, 15, but=("node3",))
    (incident,) = driver.state.open_incidents
    sent = replace(SENT, subject=incident.subject, since_ns=incident.since_ns, text="<b>node3</b> is down.")
    failed_ns = driver.now_ns
    driver.see(delivery_observation(failed_ns, replace(sent, is_delivered=False, cause="HTTP 503")))
    play(driver, 30)
    sent_ns = driver.now_ns
    driver.see(delivery_observation(sent_ns, sent))
    driver.see(delivery_observation(sent_ns, replace(SENT, alert_id="other", kind="server_error", subject="")))
    path = record(tmp_path / "run.helios", driver.observations)

    def rows(until_ns: int | None) -> list[list[str]]:
        table = section(report(path, until_ns=until_ns), "Notifications")
        return [[cell.text for cell in row.all("td")] for row in table.all("tr")[1:]]

    assert rows(until_ns=sent_ns - 1) == [
        [time_text(failed_ns, UTC), "Alert not delivered to the webhook (HTTP 503): <b>node3</b> is down."],
        [time_text(sent_ns, UTC), "Alert sent to the webhook: <b>node3</b> is down."],
    ]
    assert len(rows(until_ns=None)) == 3


def test_report_of_a_breach_lists_its_later_resolution(tmp_path: Path) -> None:
    driver = BreachDriver()
    driver.exceed(25, 30)
    sent = replace(SENT, kind="threshold", subject=LATENCY_KEY, since_ns=driver.breach.since_ns, text="Slow.")
    driver.see(delivery_observation(driver.now_ns, sent))
    driver.recover()
    driver.see(delivery_observation(driver.now_ns, replace(sent, is_resolution=True)))
    path = record(tmp_path / "run.helios", driver.observations)

    table = section(report(path, until_ns=driver.now_ns - 1), "Notifications")

    assert [row.all("td")[1].text for row in table.all("tr")[1:]] == [
        "Alert sent to the webhook: Slow.",
        "Resolution sent to the webhook: Slow.",
    ]
