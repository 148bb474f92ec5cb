"""The time before the first status, in the summary and the report."""

from pathlib import Path

import pytest

from helios_desktop.core.cluster.state import NoDataSpan
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.text.formatting import plain_numbers
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver
from tests.support.reports import record, report


def late_start(wait_s: int, phase: Phase) -> ReducerDriver:
    """Keep all connections in `phase` for `wait_s`, and then receive statuses."""
    driver = ReducerDriver()
    for node in THREE:
        driver.phase(node, phase, Cause.TIMEOUT if phase is Phase.BACKOFF else Cause.NONE)
    driver.wait(wait_s)
    if phase is not Phase.LIVE:
        driver.live(*THREE)
    for commit in (100, 200, 300):
        driver.beat(commit=commit)
        driver.wait(5)
    return driver


@pytest.mark.slow
@pytest.mark.parametrize("phase", [Phase.BACKOFF, Phase.CONNECTING, Phase.LIVE])
def test_long_wait_is_a_total_gap(tmp_path: Path, phase: Phase) -> None:
    driver = late_start(40, phase)

    page = report(record(tmp_path / "a.helios", driver.observations))

    text = plain_numbers(page.one("body").text)
    assert plain_numbers(page.one("h1").text) == "No data for 40 s"
    assert "1 gap at" in text
    assert "Nothing is known about another 40 s" in text


def test_wait_counts_from_the_first_attempt() -> None:
    driver = ReducerDriver()

    driver.phase("node1", Phase.CONNECTING)
    driver.wait(8)
    driver.live("node1")
    driver.wait(3)
    assert not driver.state.blind_spans
    driver.wait(1)

    assert driver.state.blind_spans == (NoDataSpan(START_S * NS),)


def test_ordinary_launch_has_no_gap() -> None:
    assert not late_start(10, Phase.CONNECTING).state.blind_spans
