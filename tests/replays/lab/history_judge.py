"""Check that a run's final incidents identify the fault and that the expected alerts were sent."""

from collections.abc import Iterator
from typing import Final

from tests.replays.judging import checks
from tests.replays.judging.statements import History, Period, Row
from tests.replays.lab.judge import GRACE_S, STOPPED_WITHIN_S, wrong_claims, wrong_outage
from tests.replays.lab.truth import Truth, gaps
from tests.tools.lab.declaration import Expected

_LOST: Final = frozenset({"stopped", "crash_loop", "unreachable", "partitioned"})
_CRITICAL_S: Final = 2.5
"""Time without a successful write after which a critical alert is justified."""


def judge_history(truth: Truth, expected: Expected, history: History, slowdown: int = 1) -> list[str]:
    """Return a description of each mistake."""
    return [
        *_wrong_faults(truth, expected, history),
        *_wrong_outages(truth, history, slowdown),
        *(f"overlapping incidents: {times}" for times in checks.overlapping_incidents(history)),
        *_wrong_alerts(truth, expected, history, GRACE_S * slowdown),
    ]


def truth_lines(truth: Truth) -> list[str]:
    """Format the ground truth as readable text."""
    lines = [(mark.at, mark.text) for mark in truth.marks]
    lines += [(pause.since, f"no write succeeds for {pause.length_s:.1f} s") for pause in _outages(truth, 1)]
    return [
        f"{at:z.0f} s: {text}" for at, text in [*sorted(lines, key=lambda line: line[0]), (truth.end, "the run ends")]
    ]


def _outages(truth: Truth, shortest_s: float) -> list[Period]:
    """Return the true outages. With an infrequent probe, a gap counts only if a write failed during it."""
    pauses = [Period(since, min(until, truth.end)) for since, until in gaps(truth)]
    return [
        pause
        for pause in pauses
        if pause.length_s > shortest_s
        if (truth.period_s or 0) < 1
        or any(write.error and pause.since < write.began < pause.until for write in truth.writes)
    ]


def _wrong_faults(truth: Truth, expected: Expected, history: History) -> Iterator[str]:
    faults = [fault for fault in history.faults if fault.until >= truth.marks[0].at - GRACE_S]
    named_nodes = {fault.node for fault in faults if fault.cause in (*expected.causes, *expected.alternatives)}
    missing = sorted({node for mark in truth.marks for node in mark.blamed} - named_nodes)
    if missing and expected.causes:
        yield f"no final incident has the fault of {', '.join(missing)}"
    elif expected.causes and not named_nodes:
        yield "no final incident has the fault"
    lost_nodes = {fault.node for fault in faults if fault.cause in _LOST}
    if len(lost_nodes) < expected.lost_members:
        yield f"the final incidents have {len(lost_nodes)} of {expected.lost_members} lost members"
    claims = tuple(fault.claim for fault in faults)
    yield from wrong_claims(truth, expected, [Row(truth.end, "", "", findings=claims)])


def _wrong_outages(truth: Truth, history: History, slowdown: int) -> Iterator[str]:
    for true in checks.absent_outages(history, _outages(truth, STOPPED_WITHIN_S * slowdown)):
        yield f"no final incident has the outage of {true.length_s:.1f} s"
    for claim in history.outages:
        if claim.is_proved:
            yield from wrong_outage(truth, claim, is_last=True)


def _wrong_alerts(truth: Truth, expected: Expected, history: History, grace_s: int) -> Iterator[str]:
    due_alert = expected.due_alert
    until = (truth.marks[-1].at if truth.marks[-1].phase == "repair" else truth.end) + grace_s
    # What was sent about an earlier step does not announce the fault itself, which begins at 0.
    alerts = [alert for alert in history.sent(0, until) if alert.is_about_cluster or due_alert == "no_data"]
    if due_alert not in ("none", "allowed") and not checks.is_alerted(alerts, due_alert):
        yield "no critical alert" if alerts else "no alert"
    may_be_critical = "critical" in (due_alert, expected.level) or bool(_outages(truth, _CRITICAL_S))
    for alert in history.sent():
        # A certificate is known to expire before it does.
        is_early = alert.at < truth.marks[0].at and "certificate" not in (*expected.causes, *expected.side_effects)
        if due_alert == "none" or (due_alert == "no_data" and alert.is_about_cluster) or is_early or alert.at > until:
            yield f"false alert at {alert.at:.0f} s"
        elif alert.level == "critical" and not may_be_critical:
            yield f"false critical alert at {alert.at:.0f} s"
