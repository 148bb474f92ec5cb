"""The first page of an incident report: what happened, what it meant for writes, and what to check.

It only prints what the incidents store, and what their rules advise.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple

from helios_desktop.core.cluster import advice
from helios_desktop.core.cluster.health import ClusterHealth, Reachability
from helios_desktop.core.cluster.rule import Scope, Step
from helios_desktop.core.cluster.rules import RULES
from helios_desktop.core.cluster.state import ClusterState, RoleSpan
from helios_desktop.core.journal.manifest import BETWEEN_RUNS, DELETED, MissingSpan
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import Clock, count_text, duration_text, rate_text
from helios_desktop.core.model.incident import Ending, Incident, Outage
from helios_desktop.core.model.incident_list import INCIDENT_TYPES
from helios_desktop.core.model.sentences import as_sentence, members_text, plural
from helios_desktop.core.model.timestamps import NS

STORY_TYPES: Final = INCIDENT_TYPES | {"peer_change"}
MAX_NAMES: Final = 3
MAX_CHECKS: Final = 4
_DATA_TITLES: Final = {
    "data_lost": "Data was lost",
    "split_brain": "Writes may have been lost",
    "data_differs": "Data differed between members",
}
"""The causes that matter more than any outage, the worst first."""
_ENDINGS: Final = {
    Ending.RECOVERED: "{nodes} recovered",
    Ending.RESTARTED: "{nodes} {was} started again",
    Ending.REMOVED: "{nodes} {was} removed from the cluster",
}


@dataclass(frozen=True)
class RecordedPart:
    """An unbroken part of a recording, with the states at its ends, and its events of `STORY_TYPES`.

    roles:  the roles of each node, oldest first
    is_cut: there are more events, which are left out
    """

    since_ns: int
    until_ns: int
    begin: ClusterState
    end: ClusterState
    events: Sequence[Event] = ()
    roles: Mapping[str, Sequence[RoleSpan]] = field(default_factory=dict)
    is_cut: bool = False


class ReportedIncident(NamedTuple):
    """An incident as it was known in the end.

    seen_ns: when it was found; None if that was before the range
    """

    incident: Incident
    session: RecordedPart
    seen_ns: int | None

    @property
    def end_ns(self) -> int:
        """When it was over, or the end of its session."""
        return self.incident.until_ns or self.session.until_ns

    @property
    def is_disturbance(self) -> bool:
        """Whether it disturbed the cluster, unlike a certificate that expires, for example."""
        return self.incident.cause in RULES and RULES[self.incident.cause].scope is not Scope.CONDITION


class Line(NamedTuple):
    """One line of *What happened*. `sign` is "critical", "lost", "leader", "back" or "gap"."""

    at_ns: int
    sign: str
    what: str
    more: str = ""


@dataclass(frozen=True)
class Story:
    """The incidents of a time range, oldest first."""

    sessions: Sequence[RecordedPart]
    missing: Sequence[MissingSpan]
    incidents: Sequence[ReportedIncident]

    @property
    def outages(self) -> list[Outage]:
        """The outages that the incidents store, the longest first."""
        found = dict.fromkeys(one.incident.outage for one in self.incidents if one.incident.outage is not None)
        return sorted(found, key=lambda outage: (outage.shortest_ns, outage.longest_ns or 0), reverse=True)

    @property
    def has_leaders(self) -> bool:
        """Whether any leader was reported. Without one, little is known."""
        return any(session.end.leaderships for session in self.sessions)

    @property
    def is_open(self) -> bool:
        """Whether an incident lasts at the end of the range."""
        return any(one.incident.until_ns is None and one.session is self.sessions[-1] for one in self.incidents)

    @property
    def end(self) -> ClusterState:
        """The state at the end of the range."""
        return self.sessions[-1].end if self.sessions else ClusterState()


def read_story(sessions: Sequence[RecordedPart], missing: Sequence[MissingSpan]) -> Story:
    """Group the events of a range into its story."""
    found: dict[tuple[str, int], ReportedIncident] = {}
    for session in sessions:
        versions: list[tuple[Incident, int | None]] = [(incident, None) for incident in session.begin.open_incidents]
        versions += ((event.body, event.at_ns) for event in session.events if isinstance(event.body, Incident))
        versions += ((incident, None) for incident in session.end.open_incidents)
        for incident, at_ns in versions:
            first = found.get(incident.key)
            found[incident.key] = ReportedIncident(incident, session, at_ns if first is None else first.seen_ns)
    return Story(sessions, missing, sorted(found.values(), key=lambda one: one.incident.since_ns))


def _importance(one: ReportedIncident) -> tuple[int, int, int, Severity]:
    """Sort key: danger to the data, then the length of the outage, then the severity."""
    incident, outage = one.incident, one.incident.outage
    is_about_data = incident.cause in _DATA_TITLES and (incident.cause != "data_lost" or not incident.nodes)
    danger = len(_DATA_TITLES) - list(_DATA_TITLES).index(incident.cause) if is_about_data else 0
    lengths_ns = (-1, -1) if outage is None else (outage.shortest_ns, outage.longest_ns or 0)
    return danger, *lengths_ns, incident.severity


# --- Headline and figures ---------------------------------------------------------------------------------------------


def headline(story: Story) -> tuple[str, str]:
    """Return what happened to writes, and sentences about why."""
    if not any(session.end.members for session in story.sessions):
        return "No data", f"No {story.end.server} reported a status in this range."
    if not story.incidents:
        if not story.has_leaders:
            return "Unknown", f"No {story.end.server} reported a leader in this range."
        return "No incidents", as_sentence(_leader_text(story.end.health), story.end.health.leader or "")
    main = max(reversed(story.incidents), key=_importance)
    incident, more = main.incident, len(story.incidents) - 1
    reason = [incident.sentence]
    if _importance(main)[0]:
        title = "Data may have been lost" if incident.is_probable else _DATA_TITLES[incident.cause]
    elif incident.outage is not None:
        title = _capitalised(incident.outage.phrase)
    elif all(one.incident.wrote for one in story.incidents):
        title = "Writes continued"
    else:
        title = "No outage was seen"
    if more:
        reason.append(f"There {'was' if more == 1 else 'were'} {plural(more, 'other incident')}.")
    if not story.outages and (idle := sum(not one.incident.wrote for one in story.incidents)):
        during = f"{idle} of the incidents" if more else "it"
        reason.append(f"No write was seen during {during}, so it is unknown whether writes worked.")
    return title, " ".join([*reason, _resolution(story)]).rstrip()


def _resolution(story: Story) -> str:
    """Return whether the incidents are over, as a sentence; "" if one cannot be undone."""
    is_one = len(story.incidents) == 1
    if any(incident.back_ns is None for incident in story.end.open_incidents):
        return f"At the end of this report, {'it' if is_one else 'at least one'} was not resolved."
    if story.is_open:
        return f"At the end of this report, {'it' if is_one else 'all'} seemed to be over."
    if any(one.incident.until_ns is None for one in story.incidents):
        return f"The end of {'it' if is_one else 'at least one'} was not recorded."
    if any(one.incident.ending is Ending.EXPIRED for one in story.incidents):
        return ""
    return "It is resolved." if is_one else "All are resolved."


def figures(story: Story) -> list[tuple[str, str, str]]:
    """Return the four figures below the headline: what they are, their value, and a remark."""
    return [_longest_outage(story), _lost_data(story), _affected(story), _end(story)]


def _capitalised(text: str) -> str:
    return text[:1].upper() + text[1:]


def _longest_outage(story: Story) -> tuple[str, str, str]:
    name = "Longest outage"
    if not story.outages:
        if not story.has_leaders:
            return name, "Unknown", "no leader was reported"
        return name, "None seen", "a short election can be missed"
    longest = story.outages[0]
    if not longest.is_proved:
        return name, _capitalised(longest.text), "on the members that responded"
    return name, _capitalised(longest.text), "without a leader" if longest.is_leaderless else "with a leader"


def _lost_data(story: Story) -> tuple[str, str, str]:
    name = "Data lost"
    losses = [one.incident for one in story.incidents if one.incident.cause == "data_lost"]
    if not losses:
        return name, "None seen", "no member reported less than it had"
    loss = min(losses, key=lambda one: one.nodes)  # that of the whole cluster, if there is one
    where = f"on {members_text(loss.nodes)}" if loss.nodes else "in the cluster"
    return name, _capitalised("possibly " * loss.is_probable + where), loss.detail


def _affected(story: Story) -> tuple[str, str, str]:
    incidents = [one.incident for one in story.incidents]
    names = list(dict.fromkeys(node for incident in incidents for node in incident.nodes or ("the cluster",)))
    text = ", ".join(names[:MAX_NAMES])
    if len(names) > MAX_NAMES:
        text = f"{text} and {len(names) - MAX_NAMES} more"
    causes = "; ".join(dict.fromkeys(incident.cause_text for incident in incidents))
    return "Affected", text or "None", causes or "no incident was seen"


def _end(story: Story) -> tuple[str, str, str]:
    health = story.end.health
    return "At the end", health.level.value.capitalize(), _leader_text(health)


def _leader_text(health: ClusterHealth) -> str:
    if health.has_leader is False:
        return "there is no leader"
    if health.leader is None:
        return "the leader is unknown"
    return f"{health.leader} is leader" if health.term is None else f"{health.leader} is leader, term {health.term}"


# --- What happened ----------------------------------------------------------------------------------------------------


def lines(story: Story) -> list[Line]:
    """Return the lines of the incidents, of changes of the members, and of missing data, oldest first."""
    found = [line for one in story.incidents for line in _incident_lines(one)]
    for session in story.sessions:
        changes = (event for event in session.events if event.type == "peer_change")
        found += (Line(event.at_ns, "back", as_sentence(summary(event), event.node)) for event in changes)
        if session.is_cut:
            what, more = "Later incidents are left out.", "Select a shorter range to see them."
            found.append(Line(session.events[-1].at_ns, "critical", what, more))
    for gap in story.missing:
        what = f"Nothing was recorded for {duration_text(gap.until_ns - gap.since_ns)}."
        found.append(Line(gap.since_ns, "gap", what, as_sentence(gap_reason(gap))))
    for blind in chain.from_iterable(session.end.blind_spans for session in story.sessions):
        until_ns = story.sessions[-1].until_ns if blind.until_ns is None else blind.until_ns
        if until_ns > story.sessions[0].since_ns and blind.since_ns < story.sessions[-1].until_ns:
            what = f"No {story.end.server} reported a status for {duration_text(until_ns - blind.since_ns)}."
            found.append(Line(blind.since_ns, "gap", what))
    return sorted(found, key=lambda line: line.at_ns)


def gap_reason(gap: MissingSpan) -> str:
    """Return why something was not recorded."""
    return {BETWEEN_RUNS: "Helios Desktop was not running", DELETED: "deleted by retention"}.get(gap.reason, gap.reason)


def _incident_lines(one: ReportedIncident) -> Iterator[Line]:
    incident = one.incident
    outage, votes, more = incident.outage, incident.votes, []
    if incident.was_leader and incident.nodes:
        more.append(f"{'It' if len(incident.nodes) == 1 else 'One of them'} was the leader.")
    if outage is not None and outage.ended_ns is None:
        more.append(as_sentence(outage.phrase))
    elif outage is None and incident.wrote:
        more.append("Writes continued.")
    if votes is not None and votes.left < votes.voters:
        verb = "was" if votes.left == 1 else "were"
        more.append(f"{votes.left} of {votes.voters} votes {verb} left, and a leader needs {votes.quorum}.")
    signs = {Severity.CRITICAL: "critical", Severity.WARNING: "lost"}
    sign = signs.get(incident.severity, "back" if incident.new_leader is None else "leader")
    yield Line(incident.since_ns, sign, as_sentence(incident.summary(""), incident.node), " ".join(more))
    has_disturbed = one.is_disturbance and incident.severity >= Severity.WARNING
    if has_disturbed and incident.nodes and incident.until_ns is not None and incident.ending in _ENDINGS:
        was = "was" if len(incident.nodes) == 1 else "were"
        text = _ENDINGS[incident.ending].format(nodes=members_text(incident.nodes), was=was)
        yield Line(incident.until_ns, "back", as_sentence(text, incident.node))


# --- What to check ----------------------------------------------------------------------------------------------------


def checks(story: Story, clock: Clock) -> list[tuple[str, list[Step]]]:
    """Return a question and the steps that answer it, for each cause and its members, the most important first."""
    found: dict[str, list[Step]] = {}
    for incident, session, _seen_ns in sorted(story.incidents, key=_importance, reverse=True):
        rule = RULES.get(incident.cause)
        if rule is None or len(found) == MAX_CHECKS:
            continue
        question = f"{members_text(incident.nodes)}: {rule.label}" if incident.nodes else rule.label
        if question not in found:
            found[question] = advice.steps(incident, session.end, lambda at_ns: clock.time(at_ns, 0), incident.until_ns)
    return list(found.items())


# --- What changed? ----------------------------------------------------------------------------------------------------


def moments(story: Story) -> list[int]:
    """Return up to four times to compare: the start, when the first incident was found, in an outage, and the end."""
    if not story.incidents:
        return []
    first, since_ns = story.incidents[0], story.sessions[0].since_ns
    times = {max(first.incident.since_ns - NS, since_ns), story.sessions[-1].until_ns}
    if first.seen_ns is not None:
        times.add(first.seen_ns)
    times |= {max(outage.lasted_ns, since_ns) for outage in story.outages[:1] if outage.shortest_ns >= NS}
    return sorted(times)


def compared(states: Sequence[ClusterState], rates: Sequence[float | None]) -> list[tuple[str, list[str]]]:
    """Return the rows of the comparison: a name, and a value per state. `rates` are the commit rates at these times."""
    healths = [state.health for state in states]
    known = [None if one.has_leader is False else rate for one, rate in zip(healths, rates, strict=True)]
    return [
        ("Leader", ["none" if one.has_leader is False else one.leader or "unknown" for one in healths]),
        ("Term", ["unknown" if one.term is None else count_text(one.term) for one in healths]),
        ("Reachable", [_reachable(one) for one in healths]),
        ("Tolerates", [_tolerance(one) for one in healths]),
        ("Writes", [one.writes.value for one in healths]),
        ("Commits", ["unknown" if rate is None else rate_text(rate) for rate in known]),
    ]


def _reachable(health: ClusterHealth) -> str:
    total = len(health.members)
    if not total:
        return "unknown"
    lost = sum(member.is_lost for member in health.members.values())
    unknown = sum(member.reachability is Reachability.UNKNOWN for member in health.members.values())
    text = f"{total - lost - unknown} of {total}"
    return f"{text}, {unknown} unknown" if unknown else text


def _tolerance(health: ClusterHealth) -> str:
    if health.votes is not None and health.votes.left < health.votes.quorum:
        return "no majority"
    if health.tolerance is None:
        return "unknown"
    if not health.tolerance:
        return "no failure"
    return plural(health.tolerance, "failure")
