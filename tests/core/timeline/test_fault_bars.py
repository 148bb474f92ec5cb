"""Tests for fault bars and the periods excluded from graph baselines."""

import math

import pytest

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.timeline.fault_bars import fault_at, fault_bars, latency_spike_bars, unusual_spans
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.core.timeline.periods import fault, outage, period, spike

OUTAGES = (outage(3, 9).outage,)


@pytest.mark.parametrize(
    ("row", "nodes", "word", "is_critical"),
    [
        (fault("stopped", "a", 3, 9, severity=Severity.NOTICE), ("a",), "down", True),
        (fault("frozen", "a", 3, 9, is_probable=True), ("a",), "probably frozen", True),
        (fault("slow_replication", "a", 3, 9), ("a",), "slow", False),
        (fault("novelty", "", 3, 9, severity=Severity.CRITICAL), (), "novelty", False),
        (fault("slow_replication", "a", 3, 9, severity=Severity.CRITICAL), ("a",), "slow", False),
        (fault("slow_replication", "a", 3, 9, outages=OUTAGES), ("a",), "slow", False),
        (fault("slow_replication", "a", 3, 9, outages=OUTAGES, severity=Severity.CRITICAL), ("a",), "slow", True),
        (outage(3, 9), (), "no writes", True),
    ],
)
def test_label_and_colour(row: Row, nodes: tuple[str, ...], word: str, is_critical: bool) -> None:
    assert fault_bars([row]) == [(3 * NS, 9 * NS, nodes, word, is_critical, row)]


def test_latency_spike_is_unusual_but_has_no_bar() -> None:
    standing = fault("other_cluster", "a", 1, None)
    mild = fault("slow_replication", "a", 1, 9, severity=Severity.NOTICE)
    rows = [standing, mild, outage(5, 5), period("no_data", 1, 9), spike(20, None)]
    assert fault_bars(rows) == []
    assert unusual_spans([*rows, fault("stopped", "a", 3, 7)]) == [(3, 7), (20, math.inf)]


@pytest.mark.parametrize("until_s", [9, None])
def test_fault_leaves_out_a_sleep(until_s: int | None) -> None:
    row = fault("stopped", "a", 1, until_s, sleeps_ns=((3 * NS, 6 * NS),))

    periods = [(bar.since_ns, bar.until_ns) for bar in fault_bars([row])]

    assert periods == [(NS, 3 * NS), (6 * NS, until_s and until_s * NS)]
    assert [fault_at([row], second * NS) for second in (2, 4, 7)] == [row, None, row]


def test_spike_is_found_unless_a_fault_covers_it() -> None:
    stop = fault("stopped", "a", 1, 5)
    rise = spike(3, 9)
    rows = [stop, rise, period("no_data", 1, 20)]

    assert [fault_at(rows, second * NS) for second in (4, 7, 15)] == [stop, rise, None]
    assert [bar.row for bar in latency_spike_bars(rows)] == [rise]
