"""Describes a time of a recording, for the tool tip of the history bar and for screen readers."""

from collections.abc import Sequence
from typing import Final

import numpy as np

from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import (
    TimeStyle,
    count_text,
    date_time_text,
)
from helios_desktop.core.recordings.overview import Missing, MissingPeriod, RecordingOverview
from helios_desktop.qt.wording.leaders import leadership_text

_REACH_PX: Final = 4


def describe_time(
    at_ns: int, overview: RecordingOverview | None, notes: Sequence[Note], scale: TimeScale, style: TimeStyle
) -> str:
    """Return what happened then: the time, the leader, what is missing, and critical events and notes nearby."""
    lines = [date_time_text(at_ns, style, with_zone=True)]
    if overview is None:
        return lines[0]
    period = next((period for period in overview.missing_periods if period.since_ns <= at_ns < period.until_ns), None)
    # The last one may lead until now.
    lead = next(
        (interval for interval in reversed(overview.leads) if interval.since_ns <= at_ns <= interval.until_ns), None
    )
    if period is not None:
        lines.append(_missing_text(period))
    elif lead is not None:
        lines.append(leadership_text(lead))
    reach_ns = round(scale.span_ns / scale.width_px * _REACH_PX)
    near = TimeScale(at_ns - reach_ns, at_ns + reach_ns, 1)
    problems = len(critical_in_view(overview, near))
    if problems:
        lines.append(f"{count_text(problems, 'critical event')} here")
    lines += [_note_text(note) for note in notes if _touches(note, near)]
    return "\n".join(lines)


def _note_text(note: Note) -> str:
    """Return the first line of a note."""
    first, _newline, _rest = note.text.partition("\n")
    return f"Note: {first}" if first else "Bookmark"


def _missing_text(period: MissingPeriod) -> str:
    """Return why there is no data for a period."""
    match period.why:
        case Missing.NOT_RECORDED:
            return f"Not recorded: {period.reason}" if period.reason else "Not recorded"
        case Missing.NOT_RUNNING:
            return "Not recorded: the cluster was not being monitored"
        case Missing.NO_DATA:
            return "No data: not connected"


def _touches(note: Note, near: TimeScale) -> bool:
    until_ns = note.at_ns if note.until_ns is None else note.until_ns
    return note.at_ns <= near.until_ns and until_ns >= near.since_ns


def critical_in_view(overview: RecordingOverview, scale: TimeScale) -> list[int]:
    """Return the times of critical events. Older ones are only known per period; for them, return its start."""
    density, known = overview.density, overview.problems
    begin, end = np.searchsorted(known, (scale.since_ns, scale.until_ns + 1))
    slices = np.flatnonzero(density.problems) * density.width_ns + density.since_ns
    if len(known):
        slices = slices[slices + density.width_ns <= known[0]]
    found = slices[(slices >= scale.since_ns) & (slices <= scale.until_ns)]
    return [*found.tolist(), *known[begin:end].tolist()]
