"""The story of one incident, which the window, the terminal and the report all print.

It needs only the incident, which its events carry, so it is the same hours later and after a restart. All names are
the full ones. A view shortens them in sentences, but never in commands.
"""

from dataclasses import dataclass
from typing import Final, NamedTuple

from helios_desktop.core.cluster import advice
from helios_desktop.core.cluster.rule import Graph, Step
from helios_desktop.core.cluster.rules import RULES
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import Zone, duration_text, time_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.sentences import as_sentence
from helios_desktop.core.model.timestamps import NS

MIN_RANGE_NS: Final = 60 * NS


class Statement(NamedTuple):
    """A text in two parts: `what` is emphasized, and `more` follows it after a space, or is ""."""

    what: str
    more: str = ""


class TimelineMark(NamedTuple):
    """A moment of an incident. Its number is its position plus one, in the list and above the graphs."""

    at_ns: int
    what: str
    more: str = ""


class EvidenceLine(NamedTuple):
    """What was observed. `source` names its raw `message`; they are "" and None if it follows from missing messages."""

    what: str
    more: str = ""
    source: str = ""
    message: Observation | None = None


@dataclass(frozen=True, kw_only=True)
class IncidentStory:
    """What to show about an incident, in the past tense unless it lasts. A part without content is left out.

    title:    what happened, without a full stop: `node1 had a slow disk`
    duration: follows the title: `for 1 min 40 s`; "" if it has none
    period:   when, and whether it is over: `25 Dec, 03:12:10 to 03:13:50 UTC. Resolved.`
    label:    a few words for the lanes of `incident.nodes`: `slow disk`
    span_ns:  its beginning, and its end or the last time at which it is known to have lasted
    range_ns: what graphs show: three times as long, and at least a minute. It can reach into the future
    why:      one or two sentences
    impact:   what it meant for writes
    marks:    oldest first
    graphs:   the keys of the graphs, from cause to effect. A source may have no data for some
    is_about_network: whether the links between the members help to understand it
    """

    incident: Incident
    title: str
    duration: str
    period: str
    label: str
    span_ns: tuple[int, int]
    range_ns: tuple[int, int]
    why: str
    impact: Statement
    marks: tuple[TimelineMark, ...]
    evidence: tuple[EvidenceLine, ...]
    steps: tuple[Step, ...]
    graphs: tuple[str, ...]
    is_about_network: bool
    zone: Zone

    @property
    def text(self) -> str:
        """All of it as plain text, for a chat or a ticket."""
        sections = {
            "Impact on writes": [_joined(*self.impact)],
            "Timeline": [f"{time_text(at_ns, self.zone)} {_joined(what, more)}" for at_ns, what, more in self.marks],
            "Evidence": [_joined(one.what, one.more) for one in self.evidence],
            "What to do": [
                _joined(step.what, step.why) + (f"\n    {step.command}" if step.command else "") for step in self.steps
            ],
        }
        parts = [f"{_joined(self.title, self.duration)}\n{self.period}", self.why]
        parts += ("\n- ".join([heading, *lines]) for heading, lines in sections.items() if lines)
        return "\n\n".join(filter(None, parts)) + "\n"


def _joined(what: str, more: str) -> str:
    return f"{what} {more}".rstrip()


def incident_story(incident: Incident, state: ClusterState, zone: Zone, last_ns: int | None = None) -> IncidentStory:
    """Return the story of an incident. This reads no file, and is fast.

    incident: from any of its events, best the last one. If `state` has a later version, that is used
    state:    the present one, or any other that knows the addresses of the members
    last_ns:  if its end was not recorded: until when it lasted at least, as in `IncidentRow`
    """
    incident = next((one for one in state.open_incidents if one.key == incident.key), incident)
    rule = RULES.get(incident.cause)
    since_ns = incident.since_ns
    until_ns = incident.until_ns or (state.now_ns if incident in state.open_incidents else last_ns or since_ns)
    margin_ns = max(until_ns - since_ns, (MIN_RANGE_NS - (until_ns - since_ns)) // 2)
    return IncidentStory(
        incident=incident,
        title=as_sentence(incident.phrases[incident.until_ns is not None].replace("{duration}", ""), incident.node)[
            :-1
        ],
        duration=f"for {duration_text(until_ns - since_ns)}",
        period=f"{time_text(since_ns, zone)} to {time_text(until_ns, zone, with_zone=True)}.",
        label=incident.cause_text,
        span_ns=(since_ns, until_ns),
        range_ns=(since_ns - margin_ns, until_ns + margin_ns),
        why=incident.sentence,
        impact=Statement(as_sentence(incident.outage.phrase) if incident.outage else "No outage was seen."),
        marks=(TimelineMark(since_ns, "It began"),),
        evidence=(),
        steps=tuple(advice.steps(incident.cause, incident.nodes, time_text(since_ns, zone), state)),
        graphs=tuple(one.key if isinstance(one, Graph) else one for one in (rule.graphs if rule else ())),
        is_about_network=incident.cause == "partitioned",
        zone=zone,
    )
