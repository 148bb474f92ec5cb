"""The lab oracle accepts a correct monitor and detects each kind of false statement."""

from dataclasses import replace
from typing import Any

import pytest
from msgspec import structs

from tests.replays.judging.statements import Claim, Row, StatedIncident, StatedOutage
from tests.replays.lab.example_run import EXPECTED, GONE, HONEST, INCIDENT, TRUTH
from tests.replays.lab.judge import judge
from tests.replays.lab.truth import Write, was_slow_before


def test_correct_monitor_passes_and_is_timed() -> None:
    score = judge(TRUTH, EXPECTED, HONEST)
    assert score.mistakes == []
    assert score.slow == []
    assert score.judged_s == 48
    assert score.incidents == 1
    assert (score.withdrawn_s, score.stopped_s, score.named_s) == pytest.approx((2.99, 2.99, 3))


@pytest.mark.parametrize(
    ("at", "lie", "mistake"),
    [
        (10, {"writes": "working"}, "writes work (1 s)"),
        (10, {"writes": "slow"}, "writes are slow (1 s)"),
        (30, {"writes": "stopped"}, "writes are stopped (1 s)"),
        (30, {"writes": "idle"}, "writes are idle (1 s)"),
        (30, {"level": "healthy"}, "healthy while a member takes no writes (1 s)"),
        (30, {"level": "critical"}, "critical while writes work (1 s)"),
        (30, {"leader": "n1"}, "n1 is leader (1 s)"),
        (30, {"members": {"n1": "reachable"}}, "n1 is reachable (1 s)"),
        (30, {"members": {"n3": "unreachable"}}, "n3 is lost (1 s)"),
        (30, {"findings": (Claim("slow_disk", ("n1",)),)}, "wrong cause slow_disk"),
        (30, {"findings": (Claim("stopped", ("n3",), is_probable=True),)}, "wrong member n3 (stopped)"),
        (30, {"incidents": (StatedIncident("other", GONE),)}, "2 incidents instead of 1"),
        (30, {"incidents": (replace(INCIDENT, is_over=True),)}, "unreachable is resolved while it lasts"),
        (41, {"incidents": (replace(INCIDENT, is_planned=True),)}, "it is called planned work"),
        (
            30,
            {"incidents": (replace(INCIDENT, outage=StatedOutage(14, 15, 0, 1)),)},
            "an outage of 15.0 s is called 0.0 to 1.0 s",
        ),
    ],
)
def test_single_false_statement_is_caught(at: int, lie: dict[str, Any], mistake: str) -> None:
    rows = [replace(row, **lie) if row.at == at else row for row in HONEST]
    assert judge(TRUTH, EXPECTED, rows).mistakes == [mistake]


def test_wrong_cause_is_allowed_with_probably() -> None:
    rows = [replace(row, findings=(Claim("frozen", ("n1",), is_probable=True),)) for row in HONEST]
    assert judge(TRUTH, EXPECTED, rows).mistakes == []


def test_always_unknown_fails_without_false_statements() -> None:
    score = judge(TRUTH, EXPECTED, [Row(row.at, "unknown", "unknown") for row in HONEST])
    assert score.false_s == 0
    assert score.unknown_s == score.judged_s
    assert score.wrong == ["member and cause are not named", "never degraded", "no incident"]


def test_planned_work_is_never_critical() -> None:
    rows = [replace(row, level="critical") if row.at == 1 else row for row in HONEST]
    assert judge(TRUTH, replace(EXPECTED, is_planned=True), rows).mistakes == ["planned work is critical"]


def test_slow_probe_before_the_fault_is_noticed() -> None:
    assert not was_slow_before(TRUTH)
    assert was_slow_before(structs.replace(TRUTH, writes=(Write(-5, 2, "n1"),)))


def test_slow_writes_that_all_succeed_are_not_stopped() -> None:
    truth = structs.replace(TRUTH, period_s=10, writes=tuple(Write(at, 3, "n2") for at in range(0, 60, 10)))
    assert judge(truth, EXPECTED, [Row(12, "degraded", "stopped")]).false == {"writes are stopped": 1}
