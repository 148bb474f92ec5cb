"""Tests for fault bars and the periods excluded from graph baselines."""

import math

import pytest

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.timeline.fault_bars import fault_bars, unusual_spans
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.core.timeline.periods import fault, outage, period, spike


@pytest.mark.parametrize(
    ("row", "nodes", "word", "is_critical"),
    [
        (fault("stopped", "a", 3, 9, severity=Severity.NOTICE), ("a",), "down", True),
        (fault("frozen", "a", 3, 9, is_probable=True), ("a",), "probably frozen", True),
        (fault("slow_replication", "a", 3, 9), ("a",), "slow", False),
        (fault("novelty", "", 3, 9, severity=Severity.CRITICAL), (), "novelty", False),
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
