"""Replay a recording and collect its user-facing text: timeline rows, *Why?* and the report."""

import re
from collections.abc import Iterator, Sequence
from contextlib import closing
from datetime import UTC, datetime
from itertools import pairwise
from pathlib import Path
from typing import Final, NamedTuple

from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.episodes import main_episode
from helios_desktop.core.journal.database import create_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.projection.projection import blank_projection
from helios_desktop.core.recordings.reprocess import RunWriter
from helios_desktop.core.timeline.incident_description import IncidentDescription, describe_incident
from helios_desktop.core.timeline.row import Row
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import NS, EpochNs
from tests.replays.judging.statements import Period
from tests.support.reports import Element, report
from tests.support.timelines import rows_of

_BLOCKS: Final = frozenset({"h1", "h2", "h3", "p", "li", "tr", "dd", "summary", "figcaption"})
_QUOTES: Final = frozenset({"pre", "code"})


class Passage(NamedTuple):
    """A self-contained piece of user-facing text.

    place:  `row`, `why` or `report`
    period: the period that the text describes, in seconds since the epoch
    node:   the node that “the leader” refers to if no name is given
    """

    place: str
    text: str
    period: Period
    node: str = ""


def record_states(observations: Sequence[Observation], path: Path) -> list[ClusterState]:
    """Write a recording, and return the state after each observation."""
    began_ns = observations[0].received_ns - 1
    projection = blank_projection(began_ns, 1)
    states = []
    with closing(create_recording(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(began_ns, 1, "test", REDUCER_VERSION)
        run = RunWriter(writer, projection, lambda _count: None)
        for observation in observations:
            run.add([observation])
            states.append(projection.state)
        run.finish()
        writer.end_run(observations[-1].received_ns)
    return states


def read_passages(path: Path, states: Sequence[ClusterState]) -> Iterator[Passage]:
    """Yield passages from the rows, from *Why?* at each health change and at the end, and from the report."""
    with JournalReader(path) as reader:
        timeline = read_timeline(reader)
        yield from map(_row_passage, rows_of(timeline))
        for incident in timeline.incidents():
            yield from _why_passages(describe_incident(incident, states[-1], UTC, elections=timeline.elections()))

    for before, state in pairwise(states):
        if state.health.text != before.health.text:
            for incident in state.open_incidents:
                yield from _why_passages(describe_incident(incident, state, UTC))

    yield from _report_passages(report(path), Period(states[0].now_ns / NS, states[-1].now_ns / NS))


def _moment(at_ns: EpochNs) -> Period:
    return Period(at_ns / NS, at_ns / NS)


def _row_passage(row: Row) -> Passage:
    return Passage("row", f"{row.text}\t{row.duration}", _moment(row.at_ns))


def _why_passages(description: IncidentDescription) -> Iterator[Passage]:
    since_ns, until_ns = description.span_ns
    pairs = [
        (description.title, description.duration),
        (description.period, ""),
        description.impact[:2],
        *((step.what, step.why) for step in description.steps),
        *((line.what, line.more) for line in description.evidence),
    ]
    for summary, detail in pairs:
        yield Passage("why", f"{summary} {detail}".rstrip(), Period(since_ns / NS, until_ns / NS))
    for mark in description.marks:
        yield Passage("why", f"{mark.what} {mark.more}".rstrip(), _moment(mark.at_ns))

    fault = main_episode(description.incident).incident.main
    yield Passage("why", description.why, _moment(fault.since_ns), fault.node)


def _report_passages(page: Element, whole_period: Period) -> Iterator[Passage]:
    for block in page.all():
        if block.tag not in _BLOCKS:
            continue
        period = whole_period
        if block.tag == "tr" and (times := block.all("time")):
            at_s = datetime.fromisoformat(times[0].attributes["datetime"]).timestamp()
            period = Period(at_s, at_s)
        yield Passage("report", re.sub(" +", " ", _own_text(block)).strip(), period)


def _own_text(element: Element) -> str:
    """Return an element's text, excluding nested blocks and quotations. Each cell ends with a tab."""
    text = ""
    for part in element.parts:
        if isinstance(part, str):
            text += part.replace("\n", " ")
        elif part.tag in _QUOTES:
            text += "…"
        elif part.tag in ("td", "th"):
            text += f"{_own_text(part)}\t"
        elif part.tag not in _BLOCKS:
            text += _own_text(part)
    return text
