"""Judges what the product says about the members' logs of a run: against the truth, and against the live recording.

Logs can show less than a monitor, so only a contradiction is a mistake.
"""

import math
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from helios_desktop.core.cluster.rules.catalog import RULES
from helios_desktop.core.recordings.importing import import_logs
from tests.replays.judging.statements import Row, StatedIncident, StatedOutage
from tests.replays.lab.judge import WINDOW_S, recent_leaders, wrong_claims, wrong_outage
from tests.replays.lab.replay import read_observations, replay
from tests.replays.lab.truth import Truth
from tests.tools.lab.declaration import EFFECTS, Expected

_SLACK_S: Final = 1
"""The times of a mark, a write of the probe and a line differ by this much for one event."""


@dataclass(frozen=True)
class LogScore:
    """`causes` are those of the incidents in the logs that explain the fault."""

    causes: tuple[str, ...]
    wrong: tuple[str, ...]


@dataclass(frozen=True)
class _Span:
    """The last version of an incident, and from when to when it was reported."""

    incident: StatedIncident
    since: float
    until: float


def logged_rows(folder: Path, zero_ns: int) -> list[Row]:
    """Import the members' logs of a run, and return what is said after each change."""
    with tempfile.TemporaryDirectory() as temporary:
        recording = Path(temporary, "logs.helios")
        import_logs(sorted(folder.glob("n?.log")), recording, lambda _done, _total: None)
        return replay(read_observations(recording), zero_ns)


def judge_logs(truth: Truth, expected: Expected, rows: Sequence[Row], live_rows: Sequence[Row]) -> LogScore:
    """Judge the time from the first mark to the end of the run. Before and after it, members start and stop."""
    logged = _spans(truth, rows)
    live = _spans(truth, live_rows)
    incidents = tuple(span.incident for span in logged)
    wrong = list(wrong_claims(truth, expected, [Row(truth.end, "", "", members=rows[-1].members, incidents=incidents)]))
    for span in logged:
        if (outage := span.incident.outage) is not None and outage.until < truth.end:
            wrong += wrong_outage(truth, _as_writes(outage, expected), is_last=True)
    wrong += (
        f"{row.leader} is leader"
        for row in rows
        if row.leader and row.at < truth.end
        if row.leader not in recent_leaders(truth, expected, row.at + _SLACK_S, 2 * _SLACK_S)
    )
    wrong += (f"unlike live: {text}" for span in logged for text in _contradictions(truth, expected, span, live))
    wrong += (f"unlike live: {text}" for text in _other_leaders(truth, expected, rows, live_rows))
    right = {incident.claim.cause for incident in incidents} & {*expected.causes, *expected.alternatives}
    return LogScore(tuple(sorted(right)), tuple(dict.fromkeys(wrong)))


def _spans(truth: Truth, rows: Sequence[Row]) -> list[_Span]:
    spans: dict[object, _Span] = {}
    for row in rows:
        if row.at < truth.end:
            for incident in row.incidents:
                since = spans[incident.key].since if incident.key in spans else row.at
                spans[incident.key] = _Span(incident, since, row.at if incident.is_over else math.inf)
    return [span for span in spans.values() if span.until >= truth.marks[0].at]


def _as_writes(outage: StatedOutage, expected: Expected) -> StatedOutage:
    """Return what a time without a leader says about writes. Some faults also stop them while there is a leader."""
    may_be_longer = any(RULES[cause].disturbs and cause != "no_space" for cause in expected.causes)
    return replace(outage, longest_s=math.inf) if may_be_longer else outage


def _contradictions(truth: Truth, expected: Expected, logged: _Span, live: Sequence[_Span]) -> Iterator[str]:
    """Compare an incident in the logs with the live ones at the same time. A monitor notices them a little later."""
    claim = logged.incident.claim
    together = [
        item.incident for item in live if logged.since <= item.until and item.since - 2 * WINDOW_S <= logged.until
    ]
    claims = [item.claim for item in together if item.claim.cause not in EFFECTS]
    if claims and claim.cause not in EFFECTS and not claim.is_probable:
        same = [item for item in claims if not (item.nodes and claim.nodes) or set(item.nodes) & set(claim.nodes)]
        # The causes that a fault declares are all true of it.
        true = {*expected.causes, *expected.alternatives, *expected.side_effects}
        causes = true if claim.cause in true else {claim.cause}
        if not same and not all(claim.is_probable for claim in claims):
            yield f"{claim.cause} of {' and '.join(claim.nodes)}, not of {' and '.join(claims[0].nodes)}"
        elif same and not any(item.is_probable or item.cause in causes for item in same):
            yield f"{claim.cause}, not {same[0].cause}"
    if logged.incident.outage is not None:
        outage = _as_writes(logged.incident.outage, expected)
        slack_s = truth.period_s or 0
        others = [item.outage for item in together if item.outage is not None]
        others = [other for other in others if other.since < outage.until and outage.since < other.until]
        other = max(others, key=lambda item: item.shortest_s, default=outage)
        if other.shortest_s > outage.longest_s + slack_s or outage.shortest_s > other.longest_s + slack_s:
            stated, was = (f"{first.shortest_s:.1f} to {first.longest_s:.1f} s" for first in (outage, other))
            yield f"an outage of {stated}, not {was}"


def _other_leaders(truth: Truth, expected: Expected, rows: Sequence[Row], live_rows: Sequence[Row]) -> Iterator[str]:
    if "split_brain" not in expected.causes:
        for live in live_rows:
            before = [row for row in rows if row.at < live.at - WINDOW_S][-1:]
            recent = [*before, *(row for row in rows if live.at - WINDOW_S <= row.at <= live.at + _SLACK_S)]
            leaders = {row.leader for row in recent}
            if live.leader and live.at < truth.end and leaders and leaders.isdisjoint({None, live.leader}):
                yield f"{recent[-1].leader} leads, not {live.leader}"
