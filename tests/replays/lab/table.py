"""Format lab results as a summary table or as a single run's timeline."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from tests.replays.judging.statements import History, Row
from tests.replays.lab.history_judge import judge_history
from tests.replays.lab.judge import Score, judge
from tests.replays.lab.replay import Run, replay, replay_with_history
from tests.replays.lab.truth import Truth, was_slow_before
from tests.tools.lab.declaration import Expected

_LINE: Final = "{:<31}{:>7}{:>6}{:>8}{:>10}{:>8}{:>6}{:>10} |{:>11}{:>8}{:>8}{:>6} |{:>11}  {}"
_COLUMNS: Final = ("judged", "false", "unknown", "withdrawn", "stopped", "cause", "incidents")
_LATE_COLUMNS: Final = ("late: false", "unknown", "verdict", "cause")
_LEGEND: Final = "Seconds, except for incidents. -: it does not apply. Prometheus: its first new pending alert."


@dataclass(frozen=True)
class Result:
    """One run, with the rows of both monitors and their scores."""

    truth: Truth
    expected: Expected
    rows: Sequence[Row]
    late_rows: Sequence[Row]
    product: Score
    late: Score
    history: History

    @property
    def mistakes(self) -> list[str]:
        """All false statements and other mistakes."""
        return [*self.product.mistakes, *(f"late: {text}" for text in self.late.mistakes)]


def result_of(run: Run, expected: Expected, slowdown: int = 1) -> Result:
    """Replay and score both monitors' observations. Only the first monitor has a complete history."""
    truth = run.truth
    rows, history = replay_with_history(run.product, truth.zero_ns)
    product = judge(truth, expected, rows, slowdown=slowdown)
    product.wrong = list(dict.fromkeys([*product.wrong, *judge_history(truth, expected, history, slowdown)]))
    late_rows = replay(run.late, truth.zero_ns)
    late_result = judge(truth, expected, late_rows, is_late=True, slowdown=slowdown)
    return Result(truth, expected, rows, late_rows, product, late_result, history)


def _time(seconds: float | None, *, applies: bool) -> str:
    if not applies:
        return "-"
    return "never" if seconds is None else f"{seconds:.1f}"


def first_pending(truth: Truth) -> str:
    """Return the time of the first Prometheus alert that was not already active before the fault."""
    old = {alert.name for alert in truth.alerts or () if alert.at < 0}
    times = [alert.at for alert in truth.alerts or () if alert.name not in old]
    return _time(min(times, default=None), applies=truth.alerts is not None)


def _verdict(result: Result) -> str:
    notes = [*result.mistakes, *result.product.slow, *(f"late: {text}" for text in result.late.slow)]
    if result.mistakes:
        word = "WRONG"
    elif notes:
        word = "slow"
    else:
        word = "right"
    if result.truth.late is not None and not result.late_rows:
        notes.append("late: it could not connect")
    if was_slow_before(result.truth):
        notes.append("RUN IT AGAIN: the probe was slow before the fault")
    cause = f" ({result.product.cause})" if result.product.cause else ""
    return word + cause + (": " + "; ".join(notes) if notes else "")


def table(results: Sequence[Result]) -> Iterator[str]:
    """Yield a line per run, and the totals."""
    yield _LINE.format("fault", *_COLUMNS, *_LATE_COLUMNS, "Prometheus", "verdict")
    for result in results:
        item = result.product
        late_result = result.late
        has_cause = bool(result.expected.causes)
        has_late = bool(result.late_rows)
        yield _LINE.format(
            result.truth.fault,
            item.judged_s,
            item.false_s,
            item.unknown_s,
            _time(item.withdrawn_s, applies=item.outage_s > 0),
            _time(item.stopped_s, applies=item.outage_s > 0),
            _time(item.named_s, applies=has_cause),
            item.incidents,
            late_result.false_s if has_late else "-",
            late_result.unknown_s if has_late else "-",
            _time(late_result.verdict_s, applies=has_late),
            _time(late_result.named_s, applies=has_late and has_cause),
            first_pending(result.truth),
            _verdict(result),
        )
    scores = [score for result in results for score in (result.product, result.late)]
    yield _LEGEND
    yield (
        f"{sum(not result.mistakes for result in results)} of {len(results)} runs have no mistake. "
        f"Of {sum(item.judged_s for item in scores)} judged seconds, {sum(item.false_s for item in scores)} are false "
        f"and {sum(score.unknown_s for score in scores)} unknown."
    )


def _changes(lines: Iterable[tuple[float, str]]) -> Iterator[tuple[float, str]]:
    """Skip lines that differ from the previous line only in numbers."""
    before = None
    for at, text in lines:
        template = re.sub(r"\b[\d.]+", "", text)
        if template != before:
            yield at, text
        before = template


def probe_lines(truth: Truth) -> Iterator[tuple[float, str]]:
    """Yield each member's most common write result per two-second interval, whenever it changes."""
    results: defaultdict[float, defaultdict[str, Counter[str]]] = defaultdict(lambda: defaultdict(Counter))
    for write in truth.writes:
        results[write.began // 2 * 2][write.node][write.error or ("ok" if write.is_fast else "slow")] += 1
    return _changes(
        (at, ", ".join(f"{node} {counts.most_common(1)[0][0]}" for node, counts in sorted(nodes.items())))
        for at, nodes in results.items()
    )


def course(result: Result) -> Iterator[str]:
    """Yield the ground truth, monitor statements and Prometheus alerts in chronological order."""
    truth = result.truth
    lines = [(mark.at, "TRUTH", mark.text) for mark in truth.marks]
    lines += [(at, "probe", text) for at, text in probe_lines(truth)]
    lines += [(leader.since, "log", f"{leader.node} became leader") for leader in truth.leaders]
    lines += [(alert.at, "Prometheus", f"{alert.name} is {alert.state}") for alert in truth.alerts or ()]
    lines += [(notice.at, "alert", f"[{notice.level}] {notice.text}") for notice in result.history.notifications]
    for who, rows in (("product", result.rows), ("late", result.late_rows)):
        statements = ((row.at, f"[{row.level}, {row.writes}] {row.text}") for row in rows)
        lines += [(at, who, text) for at, text in _changes(statements)]
        incidents: defaultdict[object, list[tuple[float, str]]] = defaultdict(list)
        for row in rows:
            for item in row.incidents:
                incidents[item.key].append((row.at, f"[{item.claim.cause}{', over' * item.is_over}] {item.sentence}"))
        for number, versions in enumerate(incidents.values(), 1):
            lines += [(at, f"{who}, incident {number}", text) for at, text in _changes(versions)]
    yield f"=== {truth.fault}, which ends at {truth.end:.0f} s"
    for at, who, text in sorted(lines, key=lambda line: line[0]):
        yield f"{at:6.1f} {who}: {text}"
