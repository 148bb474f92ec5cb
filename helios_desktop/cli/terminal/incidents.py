"""The lists of incidents and events, and *Why?*."""

import re
import textwrap
from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace
from textual.content import Content

from helios_desktop.cli.terminal.cells import CRITICAL, FAINT, QUIET, STRONG, WARNING, left, line, spread, wrapped
from helios_desktop.cli.terminal.moment import Moment
from helios_desktop.core.cluster.incidents.advice import cluster_steps
from helios_desktop.core.cluster.incidents.rows import final_rows, incident_row
from helios_desktop.core.cluster.incidents.story import EvidenceLine, incident_story
from helios_desktop.core.cluster.rules.rule import Step
from helios_desktop.core.model.event_types import SEVERITY_SIGNS, Severity
from helios_desktop.core.model.formatting import date_text, minute_text, time_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.timeline.row import Row

_COLOURS: Final = {Severity.WARNING: WARNING, Severity.CRITICAL: CRITICAL}
_SHELL_WORD: Final = re.compile(r"""(?:'[^']*'|"(?:\\.|[^"\\])*"|\\.|\S)+""")


def incident_line(moment: Moment, incident: Incident, width: int) -> Content:
    """Return when an incident began, what happened, and for how long."""
    is_watched = moment.first_ns is None and (moment.is_live or moment.health.level is not Health.UNKNOWN)
    row = incident_row(incident, moment.now_ns, is_open=is_watched and incident in moment.state.open_incidents)
    colour = _COLOURS.get(row.severity, QUIET) if row.is_open else FAINT
    text = moment.names.shorten(row.sentence), STRONG if row.is_open else ""
    sign = f" {SEVERITY_SIGNS[row.severity]} ", colour
    return spread(line(_time(moment, row.at_ns), sign, text), (row.state or row.duration, colour), width)


def timeline_line(moment: Moment, row: Row, width: int) -> Content:
    """Return a row of the timeline: when, what happened, and for how long."""
    sign = f" {SEVERITY_SIGNS[row.severity]} ", _COLOURS.get(row.severity, FAINT)
    rest = f" {moment.names.shorten(row.rest)}".rstrip(), QUIET
    text = line(_time(moment, row.at_ns), sign, moment.names.shorten(row.subject), rest)
    return spread(text, (row.duration, QUIET), width) if row.duration else left(text, width)


def _time(moment: Moment, at_ns: int) -> tuple[str, str]:
    is_today = date_text(at_ns, None) == date_text(moment.now_ns, None)
    return time_text(at_ns, None) if is_today else minute_text(at_ns, None, with_day=True), QUIET


def why_rows(moment: Moment, incident: Incident | None, width: int) -> list[Content]:
    """Return the story of an incident, or for None the reasons for the present health."""

    def statement(what: str, more: str = "", indent: str = "") -> list[Content]:
        text = line(moment.names.shorten(what), (moment.names.shorten(f" {more}".rstrip()), QUIET))
        return wrapped(text, width, (indent, FAINT))

    def evidence(evidence_line: EvidenceLine) -> list[Content]:
        cited = wrapped(line((evidence_line.citation, FAINT)), width, "    ") if evidence_line.citation else []
        return statement(evidence_line.what, evidence_line.more, "- ") + cited

    def advice(steps: Sequence[Step]) -> list[list[Content]]:
        return [
            [*statement(step.what, step.why, "- "), *_command_rows(step.command or step.link, width)] for step in steps
        ]

    if incident is None:
        health = moment.health
        reasons = [reason.text for reason in health.reasons]
        if health.blind_spot:
            reasons.append(health.blind_spot)
        return [
            *wrapped(line((moment.names.shorten(health.headline), STRONG)), width),
            *statement(health.detail),
            *_section("Evidence", (statement(text, indent="- ") for text in reasons)),
            *_section("What to do", advice(cluster_steps(moment.state, lambda at_ns: time_text(at_ns, None)))),
        ]
    if moment.first_ns is None:
        story = incident_story(incident, moment.state, None)
    else:
        final = ((row.incident, row.last_ns) for row in final_rows(moment.state) if row.incident.key == incident.key)
        ended, last_ns = next(final, (incident, None))
        story = incident_story(ended, replace(moment.state, open_incidents=()), None, last_ns)
    marks = (statement(mark.what, mark.more, f"{time_text(mark.at_ns, None)}  ") for mark in story.marks)
    return [
        *wrapped(line((moment.names.shorten(story.title), STRONG), (f" {story.duration}", QUIET)), width),
        *wrapped(line((story.period, QUIET)), width),
        *([line(), *statement(story.why)] if story.why else []),
        *_section("Impact on writes", [statement(*story.impact)] if story.impact.what else []),
        *_section("Timeline", marks),
        *_section("Evidence", map(evidence, story.evidence)),
        *_section("What to do", advice(story.steps)),
    ]


def _section(heading: str, items: Iterable[list[Content]]) -> list[Content]:
    rows = [row for item in items for row in item]
    return [line(), line((heading, STRONG)), *rows] if rows else []


def _command_rows(command: str, width: int) -> list[Content]:
    """Break a command between its arguments, so that a shell accepts the lines if they are copied."""
    texts: list[str] = []
    words = _SHELL_WORD.findall(command)
    end = words.index("#") if "#" in words else len(words)
    for word in words[:end]:
        if texts and len(f"    {texts[-1]} {word} \\") <= width:
            texts[-1] += f" {word}"
        else:
            texts = [*texts[:-1], *(f"{last} \\" for last in texts[-1:]), word]
    # A backslash does not continue a comment.
    comment = [f"# {text}" for text in textwrap.wrap(" ".join(words[end + 1 :]), max(1, width - 6))]
    return [row for text in (*comment, *texts) for row in wrapped(line(text), width, "    ")]
