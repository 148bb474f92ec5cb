"""Detect false or malformed sentences. Times are in seconds since the epoch."""

import math
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.outage import Outage
from helios_protocol.timestamps import NS
from tests.replays.judging.checks import missed_length_s
from tests.replays.judging.statements import Period, StatedOutage
from tests.replays.lab.replay import read_run
from tests.replays.lab.truth import gaps
from tests.replays.sentences.reading import Passage
from tests.replays.sequences.recording import read_recording

_JUST_BEFORE_S: Final = 15
"""A status may be 5 s old, and detecting a lost leader can take two more statuses."""
_REPORTED_S: Final = 10
"""Maximum delay before a status reports a leader, allowing for the monitor to log in first."""

_NODE: Final = r"([\w.-]*\w)"
_LEADER: Final = re.compile(
    rf"(?<!If )\b{_NODE}(?:, the leader,| \(leader\)| (?:is|was|became) leader\b| took over)"
    rf"|[Tt]he leader (?:is |was )?{_NODE}"
)
_UPPER_BOUND: Final = r"(?P<range>(?:up|\d[\d.mins ]*) to (?=\d)(?:(?P<minutes>\d+) min)?(?: ?(?P<seconds>[\d.]+) s)?)"
_BOUNDS: Final = (
    re.compile(rf"(?:[Ww]rites were (?:probably )?|then |^(?:Probably )?)(?:[Ss]topped|[Rr]efused) for {_UPPER_BOUND}"),
    re.compile(rf"(?:paused|could not write) for {_UPPER_BOUND}"),
    re.compile(rf"(?:Writes were|Writes may have|could not write).*\t{_UPPER_BOUND}"),  # in the column of durations
)
_BREAKS: Final = {
    "an empty part": re.compile(r"(?:^|[ \t(])[.,;:)](?:\s|$)|\(\)|\( |\S  +\S|“”"),
    "doubled punctuation": re.compile(r"[,;:][.,;](?:\s|$)|\w\.[.,;](?:\s|$)"),
    "a missing end": re.compile(r"\b(?:and|or|but|the|of|since|until|without|than)(?:[.;)]|\t|$)|[,;](?:\t|$)"),
    "a doubled word": re.compile(r"\b([A-Za-z]+) \1(?![\w-])"),
    "a raw value": re.compile(r"\{\w*\}|\b(?:nan|inf)\b|[a-z,] None\b|\('|\['"),
}


class Truth(NamedTuple):
    """Ground truth for a recording, independent of the monitor's conclusions.

    leaders: each node's periods as leader
    outages: intervals between consecutive client writes; empty if there was no client
    error_s: precision of the outages
    """

    leaders: dict[str, list[Period]]
    outages: Sequence[Period] = ()
    error_s: float = 0


def read_truth(fixture: Path, states: Sequence[ClusterState]) -> Truth:
    """Load a fixture's ground truth. If it lists no leaders, derive them from the statuses."""
    if fixture.parent.name == "lab":
        return _lab_truth(fixture, states)
    if fixture.parent.name != "sequences":
        return Truth(_reported_leaders(states))

    recording = read_recording(fixture)
    zero_s = recording.zero_ns / NS
    outages = [Period(zero_s + outage.since, zero_s + outage.until) for outage in recording.truth.outages]
    return Truth(_reported_leaders(states), outages, recording.truth.error_s)


def _lab_truth(fixture: Path, states: Sequence[ClusterState]) -> Truth:
    truth = read_run(fixture).truth
    zero_s = truth.zero_ns / NS
    leaders = _no_leaders(states)
    for leader in truth.leaders:
        until = math.inf if leader.until is None else leader.until
        leaders.setdefault(leader.node, []).append(Period(zero_s + leader.since, zero_s + until))
    if truth.period_s is None:
        return Truth(leaders)

    outages = [Period(zero_s + since, zero_s + min(until, truth.end)) for since, until in gaps(truth)]
    return Truth(leaders, outages, truth.period_s)


def _no_leaders(states: Sequence[ClusterState]) -> dict[str, list[Period]]:
    return {node: [] for state in states for node in state.members}


def _reported_leaders(states: Sequence[ClusterState]) -> dict[str, list[Period]]:
    """Return the periods in which any node's status reported each node as leader."""
    leaders = _no_leaders(states)
    for state in states[:-1]:
        for observer in state.observers.values():
            if not observer.report.statuses:
                continue
            status = observer.report.statuses[-1]
            leader = observer.node if status.role is Role.LEADER else status.leader
            if leader:
                leaders.setdefault(leader, []).append(Period(status.at_ns / NS, status.at_ns / NS))
    return leaders


def mistakes(passages: Iterable[Passage], truth: Truth, outages: Sequence[Outage] = ()) -> dict[str, list[str]]:
    """Map each mistake to the passages that contain it.

    The monitor's `outages` are used only to determine which period a stated range refers to.
    """
    texts: dict[str, list[str]] = {}
    for passage in dict.fromkeys(passages):
        plain_passage = passage._replace(text=_with_plain_spaces(passage.text))
        for mistake in (
            *_false_leaders(plain_passage, truth),
            *_low_bounds(plain_passage, truth, outages),
            *_breaks(plain_passage),
        ):
            texts.setdefault(mistake, []).append(f"{plain_passage.place}: {plain_passage.text}")
    return texts


def _with_plain_spaces(text: str) -> str:
    return re.sub(r"[^\S\t]", " ", text)


def _false_leaders(passage: Passage, truth: Truth) -> Iterator[str]:
    names = {before or after for before, after in _LEADER.findall(passage.text)}
    if re.search("^The leader|(of|status for) the leader", passage.text):
        names.add(passage.node)

    period = Period(passage.period.since - _JUST_BEFORE_S, passage.period.until + _REPORTED_S)
    for node in names & truth.leaders.keys():
        if not any(map(period.overlaps, truth.leaders[node])):
            yield f"{node} did not lead"


def _low_bounds(passage: Passage, truth: Truth, outages: Sequence[Outage]) -> Iterator[str]:
    matches = (match for pattern in _BOUNDS for match in pattern.finditer(passage.text))
    for match in matches:
        bound_s = 60 * int(match["minutes"] or 0) + float(match["seconds"] or 0)
        subjects = [outage for outage in outages if _with_plain_spaces(outage.text) == match["range"]]
        if subjects:
            periods: list[Period] = [StatedOutage.of(outage, 0) for outage in subjects]
            others = [StatedOutage.of(outage, 0) for outage in outages if outage not in subjects]
        else:  # a sum, for example
            periods = [passage.period]
            others = []

        for period in periods:
            claim = StatedOutage(period.since, period.until, 0, bound_s)
            if true_s := missed_length_s(claim, truth.outages, truth.error_s, others=others):
                yield f"an outage of {true_s:.1f} s is called {match['range']}"


def _breaks(passage: Passage) -> Iterator[str]:
    return (name for name, pattern in _BREAKS.items() if pattern.search(passage.text))
