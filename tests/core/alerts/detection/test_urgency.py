"""Tests for the thresholds at which an incident's problems trigger a notification."""

from typing import Any

import pytest

from helios_desktop.core.alerts.alert import AlertProblem
from helios_desktop.core.alerts.detection.urgency import Urgency, find_urgency, may_continue
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.fault import FindingSpan
from helios_desktop.core.model.outage import Outage
from helios_desktop.core.model.times import TimeBounds
from helios_protocol.timestamps import NS
from tests.support.incidents import incident_of

NOW_S = 1_000
CALM = Urgency(Severity.NOTICE, frozenset(), frozenset())


def span(cause: str, node: str = "a", held_s: int = 3, *, ago_s: int = 0, **fields: Any) -> FindingSpan:
    until_ns = (NOW_S - ago_s) * NS
    since_ns = until_ns - held_s * NS
    return FindingSpan(
        cause=cause,
        node=node,
        since_ns=since_ns,
        until_ns=until_ns,
        found_ns=since_ns,
        last_ns=until_ns,
        held_s=held_s,
        is_open=ago_s == 0,
        is_lost=cause == "stopped",
        **fields,
    )


def urgency_of(*spans: FindingSpan, **fields: Any) -> Urgency:
    return find_urgency(incident_of("stopped", spans=spans, **fields), NOW_S * NS)


def due(name: str, occurrence: int = 1, severity: Severity = Severity.WARNING) -> Urgency:
    problems = frozenset({AlertProblem(name, occurrence)})
    return Urgency(severity, problems, problems)


@pytest.mark.parametrize(
    ("finding", "expected"),
    [
        (span("stopped"), due("lost a")),
        (span("stopped", held_s=2), CALM._replace(named=due("lost a").named)),
        (span("stopped", ago_s=1), CALM),
        (span("stopped", severity=Severity.NOTICE), CALM),
        (span("unknown_rule"), CALM),
        (span("data_lost"), due("data_lost")),
        (span("partitioned"), due("network", 0)),
        (span("not_applying"), due("not_applying a")),
        (span("split_brain", severity=Severity.CRITICAL), due("split_brain", 1, Severity.CRITICAL)),
        (span("no_leader", severity=Severity.CRITICAL), due("outage", 1, Severity.CRITICAL)),
        (span("slow_writes", "", 59), CALM),
        (span("slow_writes", "", 60), due("slow", 0)),
    ],
)
def test_single_finding(finding: FindingSpan, expected: Urgency) -> None:
    assert urgency_of(finding) == expected


def test_durations_are_summed_per_node() -> None:
    assert urgency_of(span("partitioned", "a", 2), span("partitioned", "b", 2)).due == set()
    assert urgency_of(span("partitioned", "a", 2), span("partitioned", "b", 3)) == due("network", 0)
    assert urgency_of(span("partitioned", "a", 2, ago_s=9), span("partitioned", "a", 2)) == due("network", 0)


def test_only_ongoing_crash_loop_covers_node_loss() -> None:
    assert urgency_of(span("crash_loop"), span("stopped")) == due("crash_loop")
    assert urgency_of(span("crash_loop", ago_s=9), span("stopped")) == due("lost a")


@pytest.mark.parametrize(("severity", "notifications"), [(Severity.WARNING, 2), (Severity.CRITICAL, 4)])
def test_only_critical_problems_repeat_indefinitely(severity: Severity, notifications: int) -> None:
    spans = [span("no_leader", ago_s=ago_s, severity=severity) for ago_s in (0, 100, 200, 300)]
    problems = {problem for count in range(1, 5) for problem in urgency_of(*spans[:count]).due}
    assert len(problems) == notifications


def test_blip_neither_repeats_nor_suppresses_loss() -> None:
    assert urgency_of(span("stopped", ago_s=100), span("stopped", held_s=1)).due == set()
    assert urgency_of(span("stopped", held_s=1, ago_s=100), span("stopped")) == due("lost a", 2)


@pytest.mark.parametrize(("ago_s", "expected"), [(90, due("slow", 0)), (91, CALM)])
def test_slowness_is_summed_over_two_minutes(ago_s: int, expected: Urgency) -> None:
    assert urgency_of(span("slow_writes", "", 30, ago_s=ago_s), span("slow_writes", "", 30)) == expected


def test_slow_node_is_named_before_it_is_due() -> None:
    urgency = urgency_of(span("lagging", "a", 60), span("lagging", "b", 59), span("lagging", "c", 60, ago_s=1))
    assert {problem.name for problem in urgency.due} == {"slow", "slow a"}
    assert {problem.name for problem in urgency.named} == {"slow", "slow a", "slow b"}


@pytest.mark.parametrize(("ago_s", "is_announced"), [(101, False), (100, True), (87, True), (86, False)])
def test_past_outage_is_due_unless_announced(ago_s: int, *, is_announced: bool) -> None:
    outage = Outage(TimeBounds(900 * NS, 900 * NS), 910 * NS, 910 * NS)
    urgency = urgency_of(span("no_leader", ago_s=ago_s, severity=Severity.CRITICAL), outages=(outage,))
    assert urgency == (CALM if is_announced else due("past outage", 1, Severity.CRITICAL))


def test_slowness_continues_only_slowness_alert() -> None:
    slowness = incident_of("lagging", spans=(span("lagging"),))
    assert may_continue(slowness, ["slow"])
    assert not may_continue(slowness, ["lost a"])
    assert may_continue(incident_of("stopped", spans=(span("stopped"),)), [])
    assert not may_continue(incident_of("stopped", severity=Severity.NOTICE), [])
