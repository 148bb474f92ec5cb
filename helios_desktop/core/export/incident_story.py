"""The first page of an incident report: what happened, what it meant for writes, and what to check.

It follows from the incidents that the fold found, and from the other notable events around them.
"""

import dataclasses
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.advice import ADVICE
from helios_desktop.core.cluster.evidence import CONTACT_NS
from helios_desktop.core.cluster.health import CUT_OFF_NS, LOST, SETTLED_NS, ClusterHealth, Health, assess, loss_text
from helios_desktop.core.cluster.role_history import leaderless_since_ns
from helios_desktop.core.cluster.state import ClusterState, RoleSpan
from helios_desktop.core.journal.manifest import BETWEEN_RUNS, DELETED, MissingSpan
from helios_desktop.core.model.event import (
    LOSSES,
    CommitProgress,
    DataLost,
    Event,
    Incident,
    IncidentCause,
    LeaderChange,
    LeaderLost,
    summary,
)
from helios_desktop.core.model.event_types import explanation
from helios_desktop.core.model.formatting import Clock, count_text, duration_range_text, duration_text, rate_text
from helios_desktop.core.model.sentences import as_sentence, names_text, plural
from helios_desktop.core.model.timestamps import NS

_OTHER_TYPES: Final = frozenset(
    {"commit_stalled", "commit_resumed", "peer_change", "membership_mismatch", "commit_index_regressed"}
)
"""Types of events that get a line of their own, although they are not incidents."""
STORY_TYPES: Final = _OTHER_TYPES | {
    *("incident", "outage", "incident_resolved", "leader_lost", "leader_change", "data_lost")
}
MAX_NAMES: Final = 3
_DETECTION_NS: Final = CUT_OFF_NS + CONTACT_NS
"""A member is known to be lost at the latest after this time."""
SHORT_NS: Final = NS // 10
"""A shorter time without a leader is not worth mentioning."""
_QUESTIONS: Final = {
    IncidentCause.STOPPED: ("Why did {node} stop?", "node_restarted"),
    IncidentCause.FROZEN: ("What froze {node}?", "status_timeout"),
    IncidentCause.PARTITIONED: ("What cut {node} off?", "node_unreachable"),
    IncidentCause.UNREACHABLE: ("Why was {node} unreachable?", "node_unreachable"),
    IncidentCause.SLOW: ("Why was {node} slow?", "latency"),
    IncidentCause.TRANSFERRED: ("Was the transfer from {node} planned?", "leader_change"),
    IncidentCause.NO_LEADER: ("Why was no leader elected?", "leader_lost"),
    IncidentCause.FLAPPING: ("Why did the leader change so often?", "term_change"),
    IncidentCause.SPLIT_BRAIN: ("How could two nodes be leader?", "split_brain"),
    IncidentCause.DUPLICATE_ID: ("Which nodes have the id {node}?", "commit_index_regressed"),
    IncidentCause.DATA_LOST: ("Where is the data of {node}?", "data_lost"),
    IncidentCause.SLOW_DISK: ("Why was the disk of {node} slow?", ""),
    IncidentCause.NOT_STARTED: ("Is {node} still needed?", ""),
    IncidentCause.LOW_SPACE: ("How does the database get space again?", ""),
    IncidentCause.NO_SPACE: ("How does the database get space again?", ""),
    IncidentCause.DATA_DIFFERS: ("Which member has the wrong data?", ""),
    IncidentCause.DEFRAGMENTATION: ("Why did {node} not respond?", ""),
    IncidentCause.CAUGHT_UP: ("Should {node} get a vote?", ""),
    IncidentCause.CERTIFICATE: ("Who renews the certificate of {node}?", ""),
    IncidentCause.OTHER_CLUSTER: ("Which cluster does each address belong to?", ""),
}
"""What to find out after an incident, and the type of event whose explanation says how.

Without a type, the answer is in `core/cluster/advice.py`.
"""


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


@dataclass(frozen=True)
class LeaderlessTime:
    """A period without a leader or a quorum. `since_ns` and `until_ns` are the ranges in which it began and ended.

    old_leader: the leader before it; "" if unknown
    new_leader: the leader after it, and its term; "" if there was none, or if the same leader got its quorum back
    """

    since_ns: tuple[int, int]
    until_ns: tuple[int, int]
    old_leader: str = ""
    new_leader: str = ""
    term: int | None = None
    is_over: bool = True

    @property
    def longest_ns(self) -> int:
        """The longest time that it can have lasted."""
        return self.until_ns[1] - self.since_ns[0]

    @property
    def text(self) -> str:
        """How long it lasted, such as `0.9 to 1.3 s`."""
        shortest_ns = max(0, self.until_ns[0] - self.since_ns[1])
        longest = duration_text(self.longest_ns)
        if not self.is_over:
            return f"at least {duration_text(shortest_ns)}"
        if shortest_ns < SHORT_NS:
            return f"up to {longest}"
        if self.longest_ns - shortest_ns <= self.longest_ns // 50:
            return longest
        if self.longest_ns - shortest_ns <= self.longest_ns // 10:
            return f"about {longest}"
        return duration_range_text(shortest_ns, self.longest_ns)

    def overlaps(self, since_ns: int, until_ns: int) -> bool:
        """Return whether a part of it can lie within that time."""
        return self.since_ns[0] < until_ns and self.until_ns[1] > since_ns


@dataclass(frozen=True)
class ReportedIncident:
    """An incident as it was known in the end.

    end_ns:       when it was over, or the end of its session
    seen_ns:      when it was found; None if that was before the range
    was_leader:   whether it happened to the leader
    has_stopped:  whether writes stopped with it
    left:         how many of the `members` still took part when it began
    is_learner:   whether it happened to a member without a vote
    """

    incident: Incident
    end_ns: int
    seen_ns: int | None
    was_leader: bool
    has_stopped: bool
    members: int
    left: int = 0
    is_learner: bool = False

    @property
    def since_ns(self) -> int:
        """When it began."""
        return self.incident.since_ns

    @property
    def quorum(self) -> int:
        """How many members a leader needs."""
        return self.members // 2 + 1

    @property
    def cause_name(self) -> str:
        """The cause in one or two words."""
        return self.incident.cause.value.replace("_", " ")

    @property
    def is_transfer(self) -> bool:
        """Whether leadership was only transferred."""
        return self.incident.cause is IncidentCause.TRANSFERRED

    @property
    def is_loss(self) -> bool:
        """Whether a member took no part in the cluster."""
        return self.incident.cause in LOSSES

    @property
    def is_vote_lost(self) -> bool:
        """Whether a member that votes took no part in the cluster."""
        return self.is_loss and not self.is_learner

    def lasts_at(self, at_ns: int) -> bool:
        """Return whether it had begun and was not over."""
        return self.since_ns <= at_ns < self.end_ns


class Line(NamedTuple):
    """One line of *What happened*. `sign` is "critical", "lost", "leader", "back" or "gap"."""

    at_ns: int
    sign: str
    what: str
    more: str = ""


@dataclass(frozen=True)
class Story:
    """The incidents of a time range, oldest first, the times without a leader or quorum, and the lost data."""

    sessions: Sequence[RecordedPart]
    missing: Sequence[MissingSpan]
    incidents: Sequence[ReportedIncident]
    stops: Sequence[LeaderlessTime]
    losses: Sequence[DataLost]

    @property
    def notable_stops(self) -> list[LeaderlessTime]:
        """The times without a leader or quorum, except very short ones and transfers of leadership."""
        transfers = {one.incident.since_ns for one in self.incidents if one.is_transfer}
        return [stop for stop in self.stops if stop.longest_ns >= SHORT_NS and stop.until_ns[1] not in transfers]

    @property
    def longest_stop(self) -> LeaderlessTime | None:
        """The longest of `notable_stops`."""
        return max(self.notable_stops, key=lambda stop: stop.longest_ns, default=None)

    @property
    def has_leaders(self) -> bool:
        """Whether any leader was reported. Without one, little is known."""
        return any(session.end.leaderships for session in self.sessions)

    @property
    def is_open(self) -> bool:
        """Whether an incident lasts at the end of the range."""
        return any(one.incident.until_ns is None and one.end_ns == self.sessions[-1].until_ns for one in self.incidents)

    @property
    def health(self) -> ClusterHealth:
        """The health at the end of the range."""
        return assess(self.sessions[-1].end if self.sessions else ClusterState())


def read_story(sessions: Sequence[RecordedPart], missing: Sequence[MissingSpan]) -> Story:
    """Group the events of a range into its story."""
    incidents: list[ReportedIncident] = []
    stops: list[LeaderlessTime] = []
    for session in sessions:
        leaderless = list(_leaderless(session))
        found = _incidents(session, leaderless)
        stops += leaderless
        stops += (
            stop
            for stop in _without_quorum(found, session.until_ns)
            if not any(other.overlaps(stop.since_ns[0], stop.until_ns[1]) for other in leaderless)
        )
        incidents += (
            dataclasses.replace(one, has_stopped=one.has_stopped or _has_stopped(one, leaderless)) for one in found
        )
    losses = [event.body for one in sessions for event in one.events if isinstance(event.body, DataLost)]
    return Story(sessions, missing, incidents, sorted(stops, key=lambda stop: stop.since_ns), losses)


def _has_stopped(one: ReportedIncident, leaderless: Sequence[LeaderlessTime]) -> bool:
    """Return whether too few members were left, and the leader was lost at about the same time."""
    return (
        one.is_vote_lost
        and one.left < one.quorum
        and any(
            stop.longest_ns >= SHORT_NS and abs(stop.since_ns[1] - one.since_ns) <= _DETECTION_NS for stop in leaderless
        )
    )


def _incidents(session: RecordedPart, leaderless: Sequence[LeaderlessTime]) -> list[ReportedIncident]:
    found = {(incident.subject, incident.since_ns): incident for incident in _open(session.begin)}
    begins: dict[tuple[str, int], Event] = {}
    for event in session.events:
        if isinstance(event.body, Incident):
            key = event.body.subject, event.body.since_ns
            found[key] = event.body
            begins.setdefault(key, event)
    found |= {(incident.subject, incident.since_ns): incident for incident in _open(session.end)}
    incidents = [_reported(incident, begins.get(key), session, leaderless) for key, incident in found.items()]
    incidents.sort(key=lambda one: one.since_ns)
    return [dataclasses.replace(one, left=one.members - _count_lost(incidents, one.since_ns)) for one in incidents]


def _reported(
    incident: Incident, begin: Event | None, session: RecordedPart, leaderless: Sequence[LeaderlessTime]
) -> ReportedIncident:
    seen_ns = None if begin is None else begin.at_ns
    was_leader = incident.cause in LOSSES and any(
        stop.old_leader == incident.node
        and incident.since_ns - _DETECTION_NS <= stop.since_ns[1] <= (seen_ns or incident.since_ns)
        for stop in leaderless
    )
    return ReportedIncident(
        incident,
        end_ns=session.until_ns if incident.until_ns is None else incident.until_ns,
        seen_ns=seen_ns,
        was_leader=was_leader,
        has_stopped=begin is not None and begin.type == "outage",
        members=len(session.end.voters),
        is_learner=incident.node in session.end.learners,
    )


def _open(state: ClusterState) -> Iterator[Incident]:
    """Yield the open incidents. If the member is back, and only the cause is not certain yet, they have an end."""
    known = state.open_incidents
    return (replace(incident, until_ns=known.back_ns.get(incident.node)) for incident in known.incidents)


def _count_lost(incidents: Iterable[ReportedIncident], at_ns: int) -> int:
    return len({one.incident.node for one in incidents if one.is_vote_lost and one.lasts_at(at_ns)})


def _leaderless(session: RecordedPart) -> Iterator[LeaderlessTime]:
    since_ns = None if leaderless_since_ns(session.begin) is None else (session.since_ns, session.since_ns)
    lost = LeaderLost("", None, "")
    for event in session.events:
        at_ns = (event.at_ns if event.after_ns is None else max(event.after_ns, session.since_ns)), event.at_ns
        match event.body:
            case LeaderLost():
                since_ns, lost = at_ns, event.body
            case LeaderChange(old, new, term):
                if since_ns is None and old is not None and old != new:
                    since_ns, lost = at_ns, LeaderLost(old, None, "")
                # A node cannot lose and win one term: then an old report only arrived late.
                if since_ns is not None and (lost.leader, lost.term) != (new, term):
                    yield LeaderlessTime(since_ns, (max(at_ns[0], since_ns[0]), at_ns[1]), lost.leader, new, term)
                since_ns = None
    if since_ns is not None:
        yield LeaderlessTime(since_ns, (session.until_ns, session.until_ns), lost.leader, is_over=False)


def _without_quorum(incidents: Sequence[ReportedIncident], until_ns: int) -> Iterator[LeaderlessTime]:
    """Yield the times in which too few members took part, although one of them still reported that it was leader."""
    for one in incidents:
        if one.is_vote_lost and one.has_stopped and one.left < one.quorum:
            ends_ns = sorted(other.end_ns for other in incidents if other.is_vote_lost and other.lasts_at(one.since_ns))
            end_ns = ends_ns[one.quorum - one.left - 1]
            yield LeaderlessTime((one.since_ns, one.since_ns), (end_ns, end_ns), is_over=end_ns < until_ns)


# --- Headline and figures ---------------------------------------------------------------------------------------------


def headline(story: Story) -> tuple[str, str]:
    """Return what happened to writes, and one sentence about why."""
    if not any(session.end.members for session in story.sessions):
        return "No data", "No gateway reported a status in this range."
    if not story.has_leaders and not story.incidents:
        return "Unknown", "No gateway reported a leader in this range."
    stop, causes = story.longest_stop, {one.incident.cause for one in story.incidents}
    if any(not loss.node_id for loss in story.losses):
        title = "Data was lost"
    elif IncidentCause.SPLIT_BRAIN in causes:
        title = "Writes may have been lost"
    elif IncidentCause.DATA_DIFFERS in causes:
        title = "Data differed between members"
    elif IncidentCause.NO_SPACE in causes:
        full_ns = sum(
            one.end_ns - one.since_ns for one in story.incidents if one.incident.cause is IncidentCause.NO_SPACE
        )
        title = f"Writes were refused for {duration_text(full_ns)}"
    elif stop is not None:
        title = f"Writes were stopped for {stop.text}"
    elif stalled := [event for event in _events(story) if event.type == "commit_stalled"]:
        title = "Writes stalled once" if len(stalled) == 1 else f"Writes stalled {len(stalled)} times"
    else:
        title = "Writes continued" if story.incidents else "No incidents"
    return title, _reason(story, stop)


def _events(story: Story) -> Iterator[Event]:
    return chain.from_iterable(session.events for session in story.sessions)


def _reason(story: Story, stop: LeaderlessTime | None) -> str:
    if not story.incidents:
        count, end = sum(bool(stop.new_leader) for stop in story.stops), _leader_text(story.health)
        changes = "The leader changed once" if count == 1 else f"The leader changed {count} times"
        return (f"{changes}; {end}" if count else _capitalised(end) if story.health.leader is None else end) + "."
    during = [one for one in story.incidents if stop is not None and stop.overlaps(one.since_ns, one.end_ns)]
    severe = [one for one in story.incidents if one.incident.cause in _SEVERE]
    main = (severe or during or story.incidents)[-1]
    text = _incident_sentence(main).removesuffix(".")
    earlier = [one for one in during if one is not main and one.is_loss]
    if main.is_loss and earlier and main.left < main.quorum:
        lost = [f"{one.incident.node} was {one.incident.cause_text}" for one in earlier[:MAX_NAMES]]
        text = f"{text} while {names_text(lost)}, so no leader could be elected"
    elif main.incident.new_leader is not None and not main.is_transfer:
        text = f"{text}, and {main.incident.new_leader} took over"
    else:
        earlier = []
    text += "."
    more = len(story.incidents) - len(earlier) - 1
    if more:
        text += f" There {'was' if more == 1 else 'were'} {plural(more, 'other incident')}."
    if all(one.is_transfer for one in story.incidents):
        return text
    if story.is_open and main.incident.until_ns is not None:
        return text + " At the end of this report, one was not resolved."
    if story.is_open:
        return text + " At the end of this report, it was not resolved."
    return text + " " + ("All are resolved." if more else "It is resolved.")


def figures(story: Story, clock: Clock) -> list[tuple[str, str, str]]:
    """Return the four figures below the headline: what they are, their value, and a remark."""
    stop = story.longest_stop
    others = [one for one in story.notable_stops if one is not stop]
    if not story.has_leaders:
        without = ("Without a leader", "Unknown", "no leader was reported")
    elif stop is None:
        without = ("Without a leader", "None reported", "a short election can be missed")
    elif len(others) == 1:
        before = f"and {others[0].text} before" if others[0].since_ns < stop.since_ns else f"and {others[0].text} later"
        without = ("Without a leader", _capitalised(stop.text), before)
    else:
        more = f"and {plural(len(others), 'shorter time')}"
        without = ("Without a leader", _capitalised(stop.text), more if others else "once")
    return [without, _lost_entries(story), _affected(story), _end(story, clock)]


def _capitalised(text: str) -> str:
    return text[:1].upper() + text[1:]


def _lost_entries(story: Story) -> tuple[str, str, str]:
    name = "Committed entries lost"
    if not story.losses:
        return name, "None", "no commit index went down"
    loss = min(story.losses, key=lambda one: one.node_id)  # that of the whole cluster, if there is one
    if loss.node_id:
        return name, "None", f"only {loss.node_id} lost its data"
    count = (loss.old_commit_index or 0) - (loss.new_commit_index or 0)
    return name, count_text(count) if count > 0 else "Unknown", loss_text(loss)


def _affected(story: Story) -> tuple[str, str, str]:
    causes: dict[str, str] = {}
    for one in story.incidents:
        if not one.is_transfer:
            causes[one.incident.node or "the cluster"] = one.cause_name
    names = list(causes)
    text = ", ".join(names[:MAX_NAMES])
    if len(names) > MAX_NAMES:
        text = f"{text} and {len(names) - MAX_NAMES} more"
    kinds = "; ".join(dict.fromkeys(causes.values()))
    return ("Affected", text or "None", kinds or "no node was lost")


def _end(story: Story, clock: Clock) -> tuple[str, str, str]:
    health = story.health
    name = "At the end"
    ends_ns = [one.end_ns for one in story.incidents]
    if health.level is Health.HEALTHY and ends_ns:
        name = f"Since {clock.time(max(ends_ns), digits=0)}"
    return (name, health.level.value.capitalize(), _leader_text(health))


def _leader_text(health: ClusterHealth) -> str:
    if health.has_leader is False:
        return "there is no leader"
    if health.leader is None:
        return "the leader is unknown"
    return f"{health.leader} is leader" if health.term is None else f"{health.leader} is leader, term {health.term}"


# --- What happened ----------------------------------------------------------------------------------------------------


def lines(story: Story) -> list[Line]:
    """Return one line per incident and per notable event within it, oldest first."""
    unstable = [one for one in story.incidents if one.incident.cause is IncidentCause.FLAPPING]
    transfers = {one.incident.since_ns for one in story.incidents if one.is_transfer}
    found = [line for one in story.incidents for line in _incident_lines(one, story)]
    for stop in story.stops:
        at_ns = stop.until_ns[1]
        is_covered = at_ns in transfers or any(one.incident.since_ns <= at_ns <= one.end_ns for one in unstable)
        if stop.new_leader and not is_covered:
            found.append(_leader_line(stop, story))
    for event in _events(story):
        # Without a leader, it is clear that nothing is committed.
        is_covered = isinstance(event.body, CommitProgress) and any(
            stop.overlaps(event.at_ns - event.body.stalled_ns, event.at_ns) for stop in story.stops
        )
        if event.type in _OTHER_TYPES and not is_covered:
            sign = "back" if event.type in ("commit_resumed", "peer_change") else "lost"
            found.append(Line(event.at_ns, sign, as_sentence(summary(event), event.node)))
    for session in story.sessions:
        if session.is_cut:
            what, more = "Later incidents are left out.", "Select a shorter range to see them."
            found.append(Line(session.events[-1].at_ns, "critical", what, more))
    for gap in story.missing:
        what = f"Nothing was recorded for {duration_text(gap.until_ns - gap.since_ns)}."
        found.append(Line(gap.since_ns, "gap", what, as_sentence(gap_reason(gap))))
    for blind in chain.from_iterable(session.end.blind_spans for session in story.sessions):
        until_ns = story.sessions[-1].until_ns if blind.until_ns is None else blind.until_ns
        if until_ns > story.sessions[0].since_ns and blind.since_ns < story.sessions[-1].until_ns:
            what = f"No gateway reported a status for {duration_text(until_ns - blind.since_ns)}."
            found.append(Line(blind.since_ns, "gap", what))
    # What happened to the old leader comes before its successor.
    return sorted(found, key=lambda line: line.at_ns)


def gap_reason(gap: MissingSpan) -> str:
    """Return why something was not recorded."""
    return {BETWEEN_RUNS: "Helios Desktop was not running", DELETED: "deleted by retention"}.get(gap.reason, gap.reason)


def _incident_lines(one: ReportedIncident, story: Story) -> Iterator[Line]:
    incident, what, more = one.incident, _incident_sentence(one), []
    if incident.cause is IncidentCause.PARTITIONED:
        more.append("Its process ran, but it took no part in the cluster.")
    elif one.is_transfer:
        gaps = (stop for stop in story.stops if stop.until_ns[1] == incident.since_ns and stop.longest_ns >= SHORT_NS)
        more += (f"There was no leader for {gap.text}." for gap in gaps)
    elif incident.cause is IncidentCause.DATA_LOST:
        more += (as_sentence(loss_text(loss)) for loss in story.losses if loss.node_id == incident.node)
    if one.is_loss and one.left < one.quorum:
        verb = "was" if one.left == 1 else "were"
        more.append(f"{one.left} of {one.members} votes {verb} left, and a leader needs {one.quorum}.")
    elif one.is_vote_lost and one.left == one.quorum and not one.has_stopped:
        more.append("From here on, the cluster tolerated no failure.")
    if one.is_loss and one.has_stopped:
        what += " Writes stopped with it."
    sign = "leader" if one.is_transfer else "critical" if one.has_stopped else "lost"
    yield Line(one.since_ns, sign, what, " ".join(more))
    if one.is_loss and incident.until_ns is not None:
        what = "was started again" if incident.cause is IncidentCause.STOPPED else "was reachable again"
        after = f"after {duration_text(incident.until_ns - one.since_ns)}."
        yield Line(incident.until_ns, "back", f"{incident.node} {what}", after)


def _leader_line(stop: LeaderlessTime, story: Story) -> Line:
    what = f"{stop.new_leader} became leader"
    parts = [] if stop.term is None else [f"of term {stop.term}"]
    if stop.longest_ns >= SHORT_NS:
        parts.append(f"after {stop.text} without a leader")
    more = ", ".join(parts) + "."
    has_stopped = any(one.has_stopped and stop.overlaps(one.since_ns, one.end_ns) for one in story.incidents)
    until_ns = stop.until_ns[1]
    if any(until_ns <= later.since_ns[1] <= until_ns + SETTLED_NS for later in story.stops if later is not stop):
        has_stopped = False  # it had no majority, and writes stayed stopped
    return Line(stop.until_ns[1], "leader", what, more + (" Writes resumed." if has_stopped else ""))


def _incident_sentence(one: ReportedIncident) -> str:
    """Return what happened as a sentence. The new leader has a line of its own, except after a transfer."""
    node = f"{one.incident.node}, the leader," if one.was_leader else one.incident.node
    new_leader = one.incident.new_leader if one.is_transfer else None
    return replace(one.incident, node=node, new_leader=new_leader, takeover_ns=None, until_ns=one.end_ns).sentence


# --- What to check ----------------------------------------------------------------------------------------------------

_SEVERE: Final = frozenset(
    {IncidentCause.SPLIT_BRAIN, IncidentCause.DATA_LOST, IncidentCause.DATA_DIFFERS, IncidentCause.NO_SPACE}
)
"""The causes for which the report has the whole explanation, and not only its last sentence."""


def checks(story: Story, clock: Clock) -> list[tuple[str, str]]:
    """Return a question and its answer for each node and cause, most severe first."""
    found: dict[tuple[IncidentCause, str], tuple[str, str]] = {}
    for one in sorted(story.incidents, key=lambda one: (one.incident.cause not in _SEVERE, not one.has_stopped)):
        cause, node = one.incident.cause, one.incident.node or "the cluster"
        question, event_type = _QUESTIONS[cause]
        if cause in ADVICE:
            answer = " ".join(what for what, _why in ADVICE[cause]).format(node=node)
        else:
            answer = _advice(event_type, node, clock.time(one.since_ns, digits=0), is_whole=cause in _SEVERE)
        found.setdefault((cause, node), (question.format(node=node), answer))
    if story.notable_stops and not found:
        at = clock.time(story.notable_stops[0].since_ns[1], digits=0)
        return [("Why did the leader change?", _advice("leader_change", "", at))]
    return list(found.values())[: 2 * MAX_NAMES]


def _advice(event_type: str, node: str, at: str, *, is_whole: bool = False) -> str:
    """Return the last sentence of an explanation, which says what to check, or all of it."""
    text = explanation(event_type, "{node}", "{at}")  # a name can have a full stop
    return (text if is_whole else text.rpartition(". ")[2]).format(node=node, at=at)


# --- What changed? ----------------------------------------------------------------------------------------------------


def moments(story: Story) -> list[int]:
    """Return up to four times to compare: the start, after the first incident was found, during a stop, and the end."""
    begins_ns = [one.since_ns for one in story.incidents] + [stop.since_ns[0] for stop in story.notable_stops]
    if not begins_ns:
        return []
    times = {max(min(begins_ns) - NS, story.sessions[0].since_ns), story.sessions[-1].until_ns}
    times |= {one.seen_ns for one in story.incidents[:1] if one.seen_ns is not None}
    stop = story.longest_stop
    if stop is not None and stop.longest_ns >= CUT_OFF_NS:
        times.add((stop.since_ns[1] + stop.until_ns[0]) // 2)
    return sorted(times)


def compared(states: Sequence[ClusterState], rates: Sequence[float | None]) -> list[tuple[str, list[str]]]:
    """Return the rows of the comparison: a name, and a value per state. `rates` are the commit rates at these times."""
    healths = [assess(state) for state in states]
    known = [0.0 if one.has_leader is False else rate for one, rate in zip(healths, rates, strict=True)]
    return [
        ("Leader", ["none" if one.has_leader is False else one.leader or "unknown" for one in healths]),
        ("Term", ["unknown" if one.term is None else count_text(one.term) for one in healths]),
        ("Reachable", [_reachable(one) for one in healths]),
        ("Tolerates", [_tolerance(one) for one in healths]),
        ("Commits", ["unknown" if rate is None else rate_text(rate) for rate in known]),
    ]


def _reachable(health: ClusterHealth) -> str:
    total = len(health.members)
    if not total:
        return "unknown"
    lost = sum(member.reachability in LOST for member in health.members.values())
    unknown = sum(member.reachability.value == "unknown" for member in health.members.values())
    text = f"{total - lost - unknown} of {total}"
    return f"{text}, {unknown} unknown" if unknown else text


def _tolerance(health: ClusterHealth) -> str:
    if health.is_quorum_lost:
        return "no majority"
    if health.tolerance is None:
        return "unknown"
    if not health.tolerance:
        return "no failure"
    return plural(health.tolerance, "failure")
