"""Compare a monitor's statements with the ground truth.

A statement is false if the truth contradicts it throughout the last `WINDOW_S`, and no mark is younger than `GRACE_S`.
Times are seconds since the fault began. For a monitor that polls less often, all limits scale proportionally.
"""

import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final

from tests.replays.judging import checks
from tests.replays.judging.statements import Period, Row, StatedOutage
from tests.replays.lab.truth import Mark, Truth, Write, gaps
from tests.tools.lab.declaration import EFFECTS, Expected

WINDOW_S: Final = 5
GRACE_S: Final = 6
WITHDRAWN_WITHIN_S: Final = 4
STOPPED_WITHIN_S: Final = 6
LATE_VERDICT_WITHIN_S: Final = 8
LATE_CAUSE_WITHIN_S: Final = 15
_TAKES_NO_PART: Final = frozenset({"stopped", "frozen", "partitioned"})


@dataclass
class Score:
    """One monitor's score. A time is None if the monitor never reached that conclusion.

    withdrawn_s, stopped_s: measured from the last successful write before the first outage, which lasted `outage_s`
    verdict_s, named_s:     time to report a write status, and to identify the correct members and cause (`cause`).
                            Measured from the fault or, for the late monitor, from its start
    false:                  duration of each false statement, in seconds
    wrong, slow:            other mistakes and missed targets, respectively
    """

    slowdown: int = 1
    judged_s: int = 0
    false_s: int = 0
    unknown_s: int = 0
    outage_s: float = 0
    withdrawn_s: float | None = None
    stopped_s: float | None = None
    verdict_s: float | None = None
    named_s: float | None = None
    cause: str = ""
    incidents: int = 0
    false: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)
    slow: list[str] = field(default_factory=list)

    @property
    def mistakes(self) -> list[str]:
        """Descriptions of all false statements and other mistakes."""
        return [*(f"{text} ({seconds} s)" for text, seconds in self.false.items()), *self.wrong]


def judge(truth: Truth, expected: Expected, rows: Sequence[Row], *, is_late: bool = False, slowdown: int = 1) -> Score:
    """Score one monitor's rows. A late monitor may have no rows if it could not connect."""
    score = Score(slowdown)
    if not rows:
        score.wrong += [] if is_late else ["it said nothing"]
        return score
    start_s = rows[0].at
    rows = [row for row in rows if truth.marks[0].at <= row.at < truth.end]
    for row in rows:
        if row.at - _mark_at(truth, row.at).at >= GRACE_S * slowdown:
            false = set(false_statements(truth, expected, row, start_s, WINDOW_S * slowdown))
            score.judged_s += 1
            score.false_s += bool(false)
            score.unknown_s += "unknown" in (row.level, row.writes)
            score.false.update(sorted(false))
    score.incidents = len({incident.key for row in rows for incident in row.incidents})
    errors = [*wrong_claims(truth, expected, rows), *_wrong_incidents(truth, expected, rows, GRACE_S * slowdown)]
    score.wrong = list(dict.fromkeys(errors))
    if expected.is_planned and any(row.level == "critical" for row in rows):
        score.wrong.append("planned work is critical")
    if not is_late:
        _time_outage(score, truth, rows)
    _time_diagnosis(score, truth, expected, rows, start_s if is_late else None)
    return score


def _mark_at(truth: Truth, at: float) -> Mark:
    return [mark for mark in truth.marks if mark.at <= at][-1]


# Each second


def _writes_before(truth: Truth, at: float, window_s: int) -> list[Write]:
    return [write for write in truth.writes if at - window_s <= write.began <= at]


def _is_steady(writes: Sequence[Write], at: float, window_s: int) -> bool:
    """Return whether every second of the window had a fast write."""
    return {int(at - write.began) for write in writes if write.is_fast} >= set(range(window_s))


def false_statements(truth: Truth, expected: Expected, row: Row, started: float, window_s: int) -> Iterator[str]:
    """Yield the false statements in a row. `started` is the monitor's start time."""
    recent = _writes_before(truth, row.at, window_s)
    mark = _mark_at(truth, row.at)
    may_be_critical = expected.level == "critical" and mark.phase != "repair"
    if truth.period_s is None:
        works = not may_be_critical
    else:
        works = _is_steady(recent, row.at, window_s) or (bool(recent) and all(write.is_fast for write in recent))
    taking = {write.node for write in recent if not write.error}
    failing = {write.node for write in recent} - taking
    if row.level == "healthy" and (failing or (truth.period_s is None and not works)):
        yield "healthy while a member takes no writes"
    if row.level == "critical" and works and not may_be_critical:
        yield "critical while writes work"
    if row.level == "degraded" and expected.level == "healthy":
        yield "degraded while nothing is wrong"
    if row.leader is not None and row.leader not in recent_leaders(truth, expected, row.at, window_s):
        yield f"{row.leader} is leader"
    yield from checks.false_statements(
        row,
        is_writes_false=_is_false_about_writes(truth, expected, row, started, window_s, works=works),
        up=taking - {write.node for write in recent if not write.is_fast} - mark.suspects,
        down=failing.intersection(mark.blamed) if _TAKES_NO_PART.issuperset(expected.causes) else (),
    )


def _is_false_about_writes(
    truth: Truth, expected: Expected, row: Row, started: float, window_s: int, *, works: bool
) -> bool:
    recent = _writes_before(truth, row.at, window_s)
    match row.writes:
        case "working":
            return not any(write.is_fast for write in recent) and (bool(recent) or truth.period_s is None)
        case "slow" if recent and all(write.error for write in recent):
            # An overloaded member still applies the writes whose clients have given up.
            return "overload" not in expected.causes
        case "slow":
            # Between rare writes, the last one counts.
            last = recent or [write for write in truth.writes if write.began <= row.at][-1:]
            return all(not write.error and write.took_s < 0.1 for write in last)
        case "stopped":
            # If no write of the whole run has failed, they were at worst slow.
            return works or (bool(truth.writes) and not any(write.error for write in truth.writes))
        case "idle":
            # Of rare writes, a monitor that has just started may not have seen one.
            return bool(recent) and works and (_is_steady(recent, row.at, window_s) or row.at - started > window_s)
        case _:
            return False


def recent_leaders(truth: Truth, expected: Expected, at: float, window_s: int) -> set[str]:
    """Return the members that were leader within the window.

    A partitioned or paused leader does not log that it was replaced, so its tenure ends at the next election.
    """
    leaders = set()
    for leader in truth.leaders:
        ends = [] if leader.until is None else [leader.until]
        if "split_brain" not in expected.causes:
            ends += [other.since for other in truth.leaders if other.since > leader.since]
        if leader.since <= at and min(ends, default=math.inf) >= at - window_s:
            leaders.add(leader.node)
    return leaders


# The whole run


def wrong_claims(truth: Truth, expected: Expected, rows: Sequence[Row]) -> Iterator[str]:
    """Yield the wrongly blamed causes and members."""
    allowed_causes = {*expected.causes, *expected.alternatives, *expected.side_effects}
    members = {write.node for write in truth.writes} | {node for row in rows for node in row.members}
    for row in rows:
        suspects = {node for mark in truth.marks if mark.at <= row.at for node in mark.suspects}
        for claim in row.claims:
            if claim.cause in EFFECTS:
                continue
            if checks.is_wrong_cause(claim, allowed_causes):
                yield f"wrong cause {claim.cause}"
            # A member that was added has only an id until it starts.
            for node in checks.healthy_members_blamed(claim, suspects):
                if node in members and (node.startswith("n") or not expected.is_planned):
                    yield f"wrong member {node} ({claim.cause})"


def _wrong_incidents(truth: Truth, expected: Expected, rows: Sequence[Row], grace_s: int) -> Iterator[str]:
    last = {incident.key: incident for row in rows for incident in row.incidents}
    if len(last) > expected.incidents:
        yield f"{len(last)} incidents instead of {expected.incidents}"
    if not expected.is_planned and last and all(incident.is_planned for incident in last.values()):
        yield "it is called planned work"
    for row in rows:
        mark = _mark_at(truth, row.at)
        lasts = not expected.is_planned and bool(mark.suspects) and row.at - mark.at >= grace_s
        for incident in row.incidents:
            claim = incident.claim
            is_it = claim.cause in (*expected.causes, *expected.alternatives) and mark.suspects >= set(claim.nodes)
            if incident.is_over and lasts and is_it:
                yield f"{claim.cause} is resolved while it lasts"
            if incident.outage is not None:
                yield from wrong_outage(truth, incident.outage, is_last=incident is last[incident.key])


def wrong_outage(truth: Truth, outage: StatedOutage, *, is_last: bool) -> Iterator[str]:
    """Yield an error if the stated range excludes the true duration.

    For an ongoing outage, only the last (and largest) value is checked.
    """
    if truth.period_s is None or (outage.longest_s == math.inf and not is_last):
        return
    pauses = (Period(*gap) for gap in gaps(truth))
    if (true_s := checks.missed_length_s(outage, pauses, truth.period_s, may_join=False)) is not None:
        yield f"an outage of {true_s:.1f} s is called {outage.shortest_s:.1f} to {outage.longest_s:.1f} s"


def _first(rows: Sequence[Row], since: float, until: float, condition: Callable[[Row], bool]) -> float | None:
    return next((row.at - since for row in rows if since <= row.at <= until and condition(row)), None)


def _check_target(score: Score, what: str, took_s: float | None, target_s: float) -> None:
    target_s *= score.slowdown
    if took_s is None or took_s > target_s:
        score.slow.append(f"{what} not within {target_s:g} s")


def _time_outage(score: Score, truth: Truth, rows: Sequence[Row]) -> None:
    if truth.period_s is None:
        return
    for since, until in gaps(truth):
        length_s = min(until, truth.end) - since
        if since > truth.marks[0].at - 1 and length_s > WITHDRAWN_WITHIN_S * score.slowdown + truth.period_s:
            score.outage_s = length_s
            score.withdrawn_s = _first(rows, since, until + 1, lambda row: row.writes != "working")
            score.stopped_s = _first(rows, since, until + 1, lambda row: row.writes == "stopped")
            _check_target(score, "working withdrawn", score.withdrawn_s, WITHDRAWN_WITHIN_S)
            # A monitor cannot always prove it, so only a late "stopped" counts.
            if score.stopped_s is not None:
                _check_target(score, "stopped", score.stopped_s, STOPPED_WITHIN_S)
            return


def _right_causes(truth: Truth, expected: Expected, row: Row) -> set[str]:
    """Return the row's correct causes, or an empty set if they do not cover all faulty members."""
    right = [claim for claim in row.claims if claim.cause in (*expected.causes, *expected.alternatives)]
    blamed_nodes = {node for mark in truth.marks for node in mark.blamed}
    return (
        {claim.cause for claim in right} if blamed_nodes <= {node for claim in right for node in claim.nodes} else set()
    )


def _was_outage_over(truth: Truth, at: float) -> bool:
    """Return whether the fault caused an outage and all outages ended before `at`."""
    ends = [until for since, until in gaps(truth) if min(until, truth.end) - since > STOPPED_WITHIN_S]
    return bool(ends) and max(ends) < at


def _time_diagnosis(score: Score, truth: Truth, expected: Expected, rows: Sequence[Row], late: float | None) -> None:
    since = late or 0.0
    repair_s = next((mark.at for mark in truth.marks if mark.phase == "repair"), truth.end)
    until = truth.end if expected.is_planned else repair_s + GRACE_S * score.slowdown
    score.verdict_s = _first(rows, since, until, lambda row: row.writes != "unknown" or row.level == "critical")
    for row in rows:
        if since <= row.at <= until and (causes := _right_causes(truth, expected, row)):
            score.named_s, score.cause = row.at - since, "+".join(sorted(causes))
            break
    if late is not None:
        # If no member has ever responded, a stopped one looks like a wrong address. Any other claim is still judged.
        if repair_s - late < LATE_CAUSE_WITHIN_S or not any(row.members for row in rows if row.at < repair_s):
            return
        _check_target(score, "verdict", score.verdict_s, LATE_VERDICT_WITHIN_S)
    if expected.causes and score.named_s is None:
        score.wrong.append("member and cause are not named")
    elif expected.causes and expected.within_s is not None:
        _check_target(score, "cause", score.named_s, max(expected.within_s, 0 if late is None else LATE_CAUSE_WITHIN_S))
    level = expected.level
    if (
        level == "critical"
        and late is not None
        and _was_outage_over(truth, late + LATE_VERDICT_WITHIN_S * score.slowdown)
    ):
        level = "degraded"
    if level in ("degraded", "critical") and not {level, "critical"} & {row.level for row in rows}:
        score.wrong.append(f"never {level}")
    if not score.incidents and expected.causes:
        score.wrong.append("no incident")
