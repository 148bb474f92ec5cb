"""The bars of the lane *Faults*, and the times that *usually* leaves out."""

import math

import pytest

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.timeline.fault_bars import fault_bars, unusual_spans
from helios_desktop.core.timeline.row import Row
from helios_protocol.timestamps import NS
from tests.core.timeline.periods import fault, outage, period


def test_faults_that_touch_share_a_bar() -> None:
    times_s = (10, 30), (12, 15), (30, 40), (31, 32), (41, 50), (60, None), (90, 95)
    rows = [fault("stopped", "a", *span_s) for span_s in times_s]
    assert [(bar.since_ns, bar.until_ns, bar.rows) for bar in fault_bars(rows[::-1])] == [
        (10 * NS, 40 * NS, rows[:4]),
        (41 * NS, 50 * NS, rows[4:5]),
        (60 * NS, None, rows[5:]),
    ]


@pytest.mark.parametrize(
    ("rows", "label", "is_critical"),
    [
        ([fault("stopped", "a", 1, 9, severity=Severity.NOTICE)], "a down", True),
        ([fault("frozen", "a", 1, 9, is_probable=True)], "a probably frozen", True),
        ([fault("slow_replication", "a", 1, 9)], "a slow", False),
        ([fault("slow_replication", "a", 1, 3), fault("stopped", "a", 2, 9)], "a down", True),
        ([fault("novelty", "a", 1, 9)], "a novelty", False),
        ([fault("novelty", "", 1, 9)], "novelty", False),
        ([fault("no_leader", "", 1, 9, severity=Severity.CRITICAL), fault("stopped", "a", 2, 3)], "a down", True),
        ([fault("stopped", node, 1, 9) for node in "abc"], "a, b, c", True),
        ([fault("stopped", node, 1, 9) for node in "abcd"], "4 nodes", True),
        ([outage(3, 9)], "no writes", True),
    ],
)
def test_label_and_colour(rows: list[Row], label: str, is_critical: bool) -> None:
    (bar,) = fault_bars(rows)
    assert " ".join(bar.label.split()) == label
    assert bar.is_critical == is_critical


def test_only_trouble_has_a_bar_but_a_rise_in_latency_is_unusual_too() -> None:
    standing = fault("other_cluster", "a", 1, None)
    mild = fault("slow_replication", "a", 1, 9, severity=Severity.NOTICE)
    rows = [standing, mild, outage(5, 5), period("no_data", 1, 9), period("latency_rise", 20, None)]
    assert fault_bars(rows) == []
    assert unusual_spans([*rows, fault("stopped", "a", 3, 7)]) == [(3, 7), (20, math.inf)]
