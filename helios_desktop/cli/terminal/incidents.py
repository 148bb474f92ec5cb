"""The lists of incidents and events, and *Why?*."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace
from textual.content import Content

from helios_desktop.cli.terminal.cells import BOLD, CRITICAL, FAINT, MUTED, WARNING, left, line, spread, wrapped
from helios_desktop.cli.terminal.view_state import ViewState
from helios_desktop.core.cluster.incidents.advice import cluster_steps
from helios_desktop.core.cluster.incidents.rows import final_rows, incident_row
from helios_desktop.core.cluster.rules.rule import Step
from helios_desktop.core.model.event_types import SEVERITY_SIGNS, Severity
from helios_desktop.core.model.formatting import date_text, minute_text, time_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.timeline.description import describe_incident
from helios_desktop.core.timeline.evidence import EvidenceLine
from helios_desktop.core.timeline.row import Row

_COLOURS: Final = {Severity.WARNING: WARNING, Severity.CRITICAL: CRITICAL}
_SHELL_WORD: Final = re.compile(r"""(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\S)+""")


def incident_line(view: ViewState, incident: Incident, width: int) -> Content:
    """Return when an incident began, what happened, and for how long."""
    is_watched = not view.is_recording and (view.is_live or view.health.level is not Health.UNKNOWN)
    row = incident_row(incident, view.now_ns, is_open=is_watched and incident in view.state.open_incidents)
    colour = _COLOURS.get(row.severity, MUTED) if row.is_open else FAINT
    text = view.names.shorten(row.sentence), BOLD if row.is_open else ""
    sign = f" {SEVERITY_SIGNS[row.severity]} ", colour
    return spread(line(_time(view, row.at_ns), sign, text), (row.state or row.duration, colour), width)


def timeline_line(view: ViewState, row: Row, width: int) -> Content:
    """Return a row of the timeline: when, what happened, and for how long."""
    sign = f" {SEVERITY_SIGNS[row.severity]} ", _COLOURS.get(row.severity, FAINT)
    rest = f" {view.names.shorten(row.rest)}".rstrip(), MUTED
    text = line(_time(view, row.at_ns), sign, view.names.shorten(row.subject), rest)
    return spread(text, (row.duration, MUTED), width) if row.duration else left(text, width)


def _time(view: ViewState, at_ns: int) -> tuple[str, str]:
    is_today = date_text(at_ns, None) == date_text(view.now_ns, None)
    return time_text(at_ns, None) if is_today else minute_text(at_ns, None, with_day=True), MUTED


def why_rows(view: ViewState, incident: Incident | None, width: int) -> list[Content]:
    """Return the description of an incident, or for None the reasons for the present health."""

    def statement(what: str, more: str = "", indent: str = "") -> list[Content]:
        text = line(view.names.shorten(what), (view.names.shorten(f" {more}".rstrip()), MUTED))
        return wrapped(text, width, (indent, FAINT))

    def evidence(evidence_line: EvidenceLine) -> list[Content]:
        cited = wrapped(line((evidence_line.citation, FAINT)), width, "    ") if evidence_line.citation else []
        return statement(evidence_line.what, evidence_line.more, "- ") + cited

    def advice(steps: Sequence[Step]) -> list[list[Content]]:
        return [
            [*statement(step.what, step.why, "- "), *_command_rows(step.command or step.link, width)] for step in steps
        ]

    if incident is None:
        health = view.health
        reasons = [reason.text for reason in health.reasons]
        if health.blind_spot:
            reasons.append(health.blind_spot)
        return [
            *wrapped(line((view.names.shorten(health.headline), BOLD)), width),
            *statement(health.detail),
            *_section("Evidence", (statement(text, indent="- ") for text in reasons)),
            *_section("What to do", advice(cluster_steps(view.state, lambda at_ns: time_text(at_ns, None)))),
        ]

    elections = [row for row in view.rows if row.is_election]
    if not view.is_recording:
        description = describe_incident(incident, view.state, zone=None, elections=elections)
    else:
        final = ((row.incident, row.last_ns) for row in final_rows(view.state) if row.incident.key == incident.key)
        ended, last_ns = next(final, (incident, None))
        description = describe_incident(
            incident=ended,
            state=replace(view.state, open_incidents=()),
            zone=None,
            last_ns=last_ns,
            elections=elections,
        )

    marks = (statement(mark.what, mark.more, f"{time_text(mark.at_ns, None)}  ") for mark in description.marks)
    rows = [
        *wrapped(line((view.names.shorten(description.title), BOLD), (f" {description.duration}", MUTED)), width),
        *wrapped(line((description.period, MUTED)), width),
        *_section("Impact on writes", [statement(*description.impact)] if description.impact.what else []),
        *_section("What to do", advice(description.steps)),
        *_section("What happened", marks),
        *_section("Evidence", map(evidence, description.evidence)),
    ]
    if description.why:
        rows += [line(), *statement(description.why)]
    return rows


def _section(heading: str, items: Iterable[list[Content]]) -> list[Content]:
    rows = [row for item in items for row in item]
    return [line(), line((heading, BOLD)), *rows] if rows else []


def _command_rows(command: str, width: int) -> list[Content]:
    """Break a command between its arguments, so that a shell accepts the lines if they are copied."""
    texts: list[str] = []
    words = _SHELL_WORD.findall(command)
    end = words.index("#") if "#" in words else len(words)
    for word in words[:end]:
        if texts and len(f"    {texts[-1]} {word} \\") <= width:
            texts[-1] += f" {word}"
        else:
            texts.append(word)
    texts[:-1] = [f"{text} \\" for text in texts[:-1]]

    # A backslash does not continue a comment.
    comment = [f"# {text}" for text in textwrap.wrap(" ".join(words[end + 1 :]), max(1, width - 6))]
    return [row for text in (*comment, *texts) for row in wrapped(line(text), width, "    ")]
