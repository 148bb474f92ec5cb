"""The story of one incident, which the window, the terminal and the report all print.

It needs only the incident, which its events carry, so it is the same hours later and after a restart. All names are
the full ones. A view shortens them in sentences, but never in commands.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.incidents import advice
from helios_desktop.core.cluster.rules.catalog import RULES, root_cause
from helios_desktop.core.cluster.rules.clues import ELECTED_CLUE, KEPT_RUNNING_CLUE, LOST_CLUE
from helios_desktop.core.cluster.rules.rule import Graph, Rule, Scope, Step, sentence_words
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import Zone, age_text, length_text, minute_text, time_text
from helios_desktop.core.model.incident import NOTICEABLE_S, Clue, Ending, Incident, Outage
from helios_desktop.core.model.observation import Kind, Observation, log_line_text
from helios_desktop.core.model.sentences import as_sentence, members_text, plural
from helios_desktop.core.model.timestamps import NS

MIN_RANGE_NS: Final = 60 * NS
MAX_MARKS: Final = 6
MAX_EVIDENCE: Final = 4

_LATER_NS: Final = 8 * NS
_COMMITS: Final = "commit_rate"
_BETWEEN_MEMBERS: Final = ("lag", "latency", "round_trip")
_GENERAL_CLUES: Final = {LOST_CLUE: 2, ELECTED_CLUE: 3, KEPT_RUNNING_CLUE: 4}
_LAST_MARKS: Final[Mapping[Ending | None, str]] = {
    Ending.REMOVED: "{nodes} {was} removed from the cluster",
    Ending.RESTARTED: "{nodes} {was} back after a restart",
}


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
    """What was observed. `source` names its raw `message`; they are "" and None if it follows from missing messages.

    quote: the beginning of the log line that shows it; "" for any other message
    """

    what: str
    more: str = ""
    source: str = ""
    message: Observation | None = None
    quote: str = ""

    @property
    def citation(self) -> str:
        """That line after its file and number; "" for any other message."""
        return f"{self.source}: {self.quote}" if self.quote else ""


@dataclass(frozen=True, kw_only=True)
class IncidentStory:
    """What to show about an incident, in the past tense unless it lasts. A part without content is left out.

    title:    what happened, without a full stop: `node1 had a slow disk`
    duration: follows the title: `for 1 min 40 s`, or `(6 s so far)` while it lasts; "" if it has none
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
            "Evidence": [f"{_joined(line.what, line.more)}\n    {line.citation}".rstrip() for line in self.evidence],
            "What to do": [
                f"{_joined(step.what, step.why)}\n    {step.command or step.link}".rstrip() for step in self.steps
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
    last_ns:  if its end was not recorded: when it was last found, as in `IncidentRow`
    """
    lasting = next(
        (other_incident for other_incident in state.open_incidents if other_incident.key == incident.key), None
    )
    incident = lasting if lasting is not None and incident.until_ns is None else incident
    if incident is not lasting and (outage := incident.outage) is not None and outage.ended_ns is None:
        # No event says that an outage goes on, but the graphs show it.
        same = (
            other_outage.lasted_ns for other_outage in state.outages[-100:] if other_outage.began_ns == outage.began_ns
        )
        incident = replace(incident, outage=replace(outage, lasted_ns=max([outage.lasted_ns, *same])))
    since_ns, over_ns = incident.since_ns, incident.over_ns
    is_lasting = incident is lasting and over_ns is None
    until_ns = max(since_ns, state.now_ns) if is_lasting else incident.lasted_until_ns(last_ns or since_ns)
    margin_ns = max(until_ns - since_ns, (MIN_RANGE_NS - (until_ns - since_ns)) // 2)
    rule = RULES.get(incident.cause)
    title = incident.phrases[not is_lasting].replace("{duration}", "").removesuffix(f" ({incident.detail})")
    steps = advice.steps(incident, state, lambda at_ns: time_text(at_ns, zone), None if is_lasting else until_ns)
    later_ns = None if rule is None else _later_cause_ns(incident)
    # An outage has one duration, which is that of the impact.
    is_outage = incident.outage is not None and not incident.nodes and incident.severity is Severity.CRITICAL
    has_end = rule is None or bool(rule.ends)
    has_duration = has_end and later_ns is None and not (is_outage or incident.is_countdown)
    return IncidentStory(
        incident=incident,
        title=_capitalized(title, incident),
        duration=_duration(incident, until_ns, is_lasting=is_lasting) if has_duration else "",
        period=("Since " if is_lasting and has_end else "")
        + _period(incident, over_ns if has_end else None, zone)
        + _status(incident, is_open=incident is lasting),
        label=incident.cause_text,
        span_ns=(since_ns, until_ns),
        range_ns=(since_ns - margin_ns, until_ns + margin_ns),
        why="" if rule is None else _why(incident, rule, is_lasting=is_lasting),
        impact=_impact(incident, until_ns - since_ns, is_lasting=is_lasting),
        marks=() if rule is None else _marks(incident, rule, later_ns, state),
        evidence=_evidence(incident, state, zone),
        steps=(*(advice.quorum_steps(state) if is_lasting and incident.outage else ()), *steps),
        graphs=() if incident.is_logged else _graphs(incident, rule, state),
        is_about_network=rule is not None and rule.is_about_network,
        zone=zone,
    )


def _capitalized(text: str, incident: Incident) -> str:
    return as_sentence(text, incident.node).removesuffix(".")


def _words(incident: Incident) -> dict[str, str]:
    who = {0: "the cluster", 1: "the leader" if incident.was_leader else "the member"}.get(
        len(incident.nodes), "the members"
    )
    return sentence_words(incident.nodes, incident.detail, is_probable=incident.is_probable) | {"who": who}


# --- Header -----------------------------------------------------------------------------------------------------------


def _duration(incident: Incident, until_ns: int, *, is_lasting: bool) -> str:
    if until_ns - incident.since_ns < NS:
        return ""
    length = length_text(incident.since_ns, until_ns)
    if is_lasting:  # "for" cannot follow a title in the present tense
        length = length if incident.is_begin_seen else f"at least {length}"
        return f"(on and off, {length} so far)" if incident.times > 1 else f"({length} so far)"
    if _is_hindsight(incident):
        return f"for up to {length}"
    is_exact = bool(incident.over_ns) and incident.is_begin_seen
    about = "about " if incident.until_ns is None else ""  # its end can still be corrected
    span = f"for {about}{length}" if is_exact else f"for at least {length}"
    if _has_other_symptoms(incident):
        return f"with symptoms {span}"  # the cause can have ended much earlier
    if not is_exact:
        return span
    if incident.is_planned and "{duration}" not in incident.phrases[1]:
        return f"within {length}"
    return span if incident.times == 1 else f"on and off {span}"


def _is_hindsight(incident: Incident) -> bool:
    """Return whether it was noticed only when it was over, like a quick restart. It began at some time in its span."""
    kinds = {clue.kind for clue in incident.clues if clue.cause in (incident.cause, LOST_CLUE)}
    return (
        kinds == {f"{incident.cause}:note"} and bool(incident.nodes) and not (incident.is_planned or incident.is_logged)
    )


def _period(incident: Incident, over_ns: int | None, zone: Zone) -> str:
    def day(at_ns: int) -> str:
        return minute_text(at_ns, zone, with_day=True).rpartition(" ")[0]

    since_ns = incident.since_ns
    if over_ns is None or over_ns // NS == since_ns // NS:
        return f"{day(since_ns)}, {time_text(since_ns, zone, with_zone=True)}."
    end_day = "" if day(over_ns) == day(since_ns) else f"{day(over_ns)}, "
    return f"{day(since_ns)}, {time_text(since_ns, zone)} to {end_day}{time_text(over_ns, zone, with_zone=True)}."


def _status(incident: Incident, *, is_open: bool) -> str:
    if incident.until_ns is not None:
        if incident.ending is Ending.EXPIRED:
            return " It cannot be undone."
        return " Resolved." if incident.severity >= Severity.WARNING else ""
    if incident.back_ns is not None:
        return " It seems to be over." if is_open else " It seemed to be over when the recording stopped."
    return " Not resolved." if is_open else " Its end was not recorded."


# --- Panel ------------------------------------------------------------------------------------------------------------


def _why(incident: Incident, rule: Rule, *, is_lasting: bool) -> str:
    words = _words(incident)
    if is_lasting and words["who"] == "the leader" and incident.new_leader not in (None, *incident.nodes):
        words["who"] = "the former leader"
    why = (rule.variant(incident.clues, incident.nodes).why or rule.why).format_map(words)
    why = _capitalized(why, incident)
    votes, outage = incident.votes, incident.outage
    has_quorum = votes is None or votes.left >= votes.quorum
    if rule.ends and has_quorum and incident.was_leader and incident.new_leader not in (None, *incident.nodes):
        if len(incident.nodes) > 1:
            return f"{why}. The leader was among them, and the others elected a new one."
        return f"{why}. The other members elected a new leader."
    # The votes are those of the cluster, so they say something only about an incident whose members are lost.
    is_loss = not (rule.disturbs or rule.is_planned) and any(clue.kind == LOST_CLUE for clue in incident.clues)
    if votes is not None and is_loss and rule.ends:
        if not has_quorum and (outage is None or outage.is_proved):
            left = f"{votes.left} of {plural(votes.voters, 'vote')}"
            needs = "needs" if is_lasting else "needed"
            return f"{why}. That left {left}, and a leader {needs} {votes.quorum}."
        if votes.left == votes.quorum < votes.voters and outage is None and not incident.saw_outage:
            return f"{why}. One more failure would {'stop' if is_lasting else 'have stopped'} writes."
    return f"{why}."


def _impact(incident: Incident, length_ns: int, *, is_lasting: bool) -> Statement:
    outage, votes, parts = incident.outage, incident.votes, []
    is_complete = is_lasting or incident.over_ns is not None  # otherwise it is from an event in the middle
    if incident.slow_s >= NOTICEABLE_S or (incident.slow_s and incident.cause == "slow_writes"):
        slow_ns = next((clue.at_ns for clue in incident.clues if clue.cause == "slow_writes"), 0)
        slow = "slow or failing" if incident.has_failed_writes else "slow"
        # Only the seconds count in which it was proved, and the proof takes some.
        parts.append((slow_ns, f"{slow} for at least {age_text(min(incident.slow_s * NS, max(NS, length_ns)))}"))
    if outage is not None:
        verb = outage.verb if outage.shortest_ns else "possibly paused"
        where = "" if outage.is_proved else " on the observed members"
        verb = "no leader" if incident.is_logged and outage.is_leaderless else verb
        parts.append((outage.began_ns[1], f"{verb}{outage.for_text}{where}"))
    elif incident.saw_outage:
        return Statement("Stopped for part of the time.", "That outage belongs to another incident.")
    if parts:
        what = as_sentence(", then ".join(text for _at_ns, text in sorted(parts)))
        return Statement(what, "" if outage is None else _outage_note(outage, incident, is_lasting=is_lasting))
    if incident.cause == "stopped" and not incident.is_probable and votes is not None and not votes.left:
        return Statement("Stopped while no member was running.")
    if incident.is_logged and votes is not None and votes.left < votes.quorum:
        return Statement("Probably stopped.", "Too few members were left for a quorum.")
    if incident.is_logged:
        return Statement("Unknown.", "The logs show no outage, but they do not show whether writes worked.")
    if not incident.wrote:
        return Statement(
            "Unknown.",
            f"No write {'has been' if is_lasting else 'was'} seen during this period." if is_complete else "",
        )
    return _without_interruption(incident, is_lasting=is_lasting, is_complete=is_complete)


def _without_interruption(incident: Incident, *, is_lasting: bool, is_complete: bool) -> Statement:
    if incident.unknown_s >= NOTICEABLE_S:
        what = f"Unknown for {'about' if is_complete else 'at least'} {age_text(incident.unknown_s * NS)}."
        return Statement(what, "Otherwise no interruption was seen.")
    if incident.new_leader or any(clue.kind == ELECTED_CLUE for clue in incident.clues):
        return Statement("No interruption was seen.", "A short pause during the election could have been missed.")
    if not incident.is_begin_seen:
        return Statement("Unknown before it was first seen.", "Writes continued after that.")
    return Statement("Writes have continued so far." if is_lasting else "Writes continued.")


def _outage_note(outage: Outage, incident: Incident, *, is_lasting: bool) -> str:
    if not outage.is_proved:
        return "It is unknown whether the others could write."
    if outage.ended_ns is None:
        return "They have not recovered yet." if is_lasting else ""
    if incident.outages > 1:
        return f"That was the longest of {incident.outages} interruptions."
    if incident.is_logged:
        return "Writes were stopped for at least that long." if outage.is_leaderless else ""
    if outage.is_refused:
        return "The graph counts refused writes as commits."
    if outage.is_unapplied and not outage.is_leaderless:
        return "The graph counts writes that were committed, but waited to be applied."
    if not outage.is_leaderless or outage.had_leader:
        return ""
    return "The cluster had no leader." if outage.shortest_ns else "The election happened between two reports."


def _later_cause_ns(incident: Incident) -> int | None:
    """Return when the cause began if that was after its root cause, or well after the loss of a member.

    A split brain follows a partition in that way.
    """
    own_ns = min((clue.at_ns for clue in incident.clues if clue.cause == incident.cause), default=0)
    if root_cause(incident.cause, incident.clues):
        return max(own_ns, incident.since_ns)
    losses = (clue for clue in incident.clues if clue.cause in (LOST_CLUE, "stopped") and clue.cause != incident.cause)
    is_later = any(max(clue.at_ns, incident.since_ns) < own_ns - _LATER_NS for clue in losses)
    return own_ns if is_later and RULES[incident.cause].rank < RULES["crash_loop"].rank else None


def _marks(incident: Incident, rule: Rule, later_ns: int | None, state: ClusterState) -> tuple[TimelineMark, ...]:
    since_ns, outage, over_ns = incident.since_ns, incident.outage, incident.over_ns

    def mark(at_ns: int, template: str) -> TimelineMark:
        return TimelineMark(at_ns, _capitalized(template.format_map(_words(incident)), incident))

    marks = []
    if _is_hindsight(incident):
        marks.append(mark(since_ns, "{nodes} {was} last seen working"))
    elif not incident.is_begin_seen:
        marks.append(TimelineMark(since_ns, "First seen;", "it may have begun earlier"))
    elif later_ns is not None:
        root = root_cause(rule.name, incident.clues)
        marks += [mark(since_ns, root.begins if root else "The first member was lost"), mark(later_ns, rule.begins)]
    elif rule.begins:
        when = "at this time or later" if _begins_with_last_report(incident, rule, state) else "around this time"
        marks.append(mark(since_ns, rule.begins)._replace(more=when if rule.begins.startswith("{nodes}") else ""))
    seen = "" if incident.is_logged else "by this time"  # a live monitor sees a change only with the next report
    end = _last_mark(incident, rule)
    last = (
        [mark(over_ns, end)._replace(more=seen if end.startswith("{nodes}") else "")] if rule.ends and over_ns else []
    )
    marks += {
        clue.mark: TimelineMark(max(since_ns, clue.at_ns), clue.mark, seen if clue.kind == ELECTED_CLUE else "")
        for clue in incident.clues
        if clue.mark
    }.values()
    if outage is not None and outage.shortest_ns:
        where = "by this time" if outage.is_proved else "on the observed members, by this time"
        again = "Some writes were applied again" if incident.has_failed_writes else "Writes were possible again"
        again = "There was a leader again" if incident.is_logged and outage.is_leaderless else again
        for at_ns, what in ((outage.began_ns[1], "Writes stopped"), (outage.ended_ns, again)):
            if (
                at_ns
                and at_ns >= since_ns
                and all(abs(mark.at_ns - at_ns) > NOTICEABLE_S * NS for mark in marks + last)
            ):
                marks.append(TimelineMark(at_ns, what, where))
    return tuple(sorted([*marks[: MAX_MARKS - 1], *last], key=lambda mark: mark.at_ns))


def _begins_with_last_report(incident: Incident, rule: Rule, state: ClusterState) -> bool:
    """Return whether its members certainly still worked when it began.

    A gateway reports a loss later, a member that is cut off goes on reporting, and an effect can be seen first.
    """
    is_direct = not incident.is_logged and any(
        observer.capabilities.is_own_process for observer in state.observers.values()
    )
    own_ns = (clue.at_ns for clue in incident.clues if clue.kind in (incident.cause, LOST_CLUE))
    return is_direct and not rule.is_about_network and incident.since_ns <= min(own_ns, default=0)


def _has_other_symptoms(incident: Incident) -> bool:
    """Return whether other symptoms may have kept the incident open after the one that names it had ended."""
    rule = RULES.get(incident.cause)
    if rule is None or not rule.disturbs:
        return False
    seen = {clue.cause for clue in incident.clues if clue.cause in RULES} - {rule.name, "slow_writes"}
    return any(rule.is_about_network or RULES[cause].disturbs for cause in seen)


def _last_mark(incident: Incident, rule: Rule) -> str:
    if _has_other_symptoms(incident):
        return "The last symptom ended"
    return rule.ends if incident.is_planned or incident.times > 1 else _LAST_MARKS.get(incident.ending, rule.ends)


def _evidence(incident: Incident, state: ClusterState, zone: Zone) -> tuple[EvidenceLine, ...]:
    """Return the clues for the cause first. Those of other effects are left out, because the impact has them."""

    def order(clue: Clue) -> int:
        return 0 if clue.cause == incident.cause else _GENERAL_CLUES.get(clue.kind, 1)

    def is_shown(clue: Clue) -> bool:
        if clue.cause == incident.cause:
            if incident.nodes and clue.node not in ("", *incident.nodes):
                return False  # about a member that was suspected at first
            # Without a message, a note only repeats the title.
            return clue.message is not None or not (incident.is_planned or clue.cause == "leader_change")
        if clue.cause == "stopped" and incident.cause in ("frozen", "partitioned"):
            return False  # that turned out to be wrong
        if clue.kind == LOST_CLUE and any(
            (other_clue.kind, other_clue.node) == ("stopped:reported", clue.node) for other_clue in incident.clues
        ):
            return False  # both quote the same report
        if clue.kind == KEPT_RUNNING_CLUE:
            return len(incident.nodes) == 1 and not any(clue.kind.endswith(":note") for clue in incident.clues)
        is_effect = clue.cause in RULES and RULES[clue.cause].scope is Scope.EFFECT
        return clue.kind == ELECTED_CLUE or (
            not is_effect and (not incident.nodes or clue.node in ("", *incident.nodes))
        )

    alike: dict[str, list[Clue]] = {}
    for clue in sorted((clue for clue in incident.clues if clue.text and is_shown(clue)), key=order):
        alike.setdefault(clue.text.removeprefix(clue.node), []).append(clue)
    lines: list[EvidenceLine] = []
    for first, *others in alike.values():
        at_ns = first.at_ns if first.message is None else first.message.received_ns
        what, stop, more = f"{time_text(at_ns, zone)}: {first.text}".partition(". ")
        if names := sorted({clue.node for clue in others} - {first.node, ""}):
            more = f"{more} The same applies to {members_text(names)}.".lstrip()
        quote = "" if first.message is None else log_line_text(first.message, state.names_by_id)
        line = EvidenceLine(what + stop.strip(), more, _source(first.message, state), first.message, quote)
        if not (line.quote and any(evidence_line.source == line.source for evidence_line in lines)):
            lines.append(line)
    return tuple(lines[:MAX_EVIDENCE])


def _source(message: Observation | None, state: ClusterState) -> str:
    if message is None:
        return ""
    if message.kind is Kind.LOG:
        return message.source
    observer = state.observers.get(message.observer)
    what = message.source.rpartition(" ")[2] or ("connection" if message.kind is Kind.CONNECTION else "message")
    return f"{what} of {(observer and observer.node) or message.observer}"


def _graphs(incident: Incident, rule: Rule | None, state: ClusterState) -> tuple[str, ...]:
    """Return the graphs that the clues name, or else those of the rule. The last effect is on the commits."""
    keys = [clue.graph for clue in incident.clues if clue.graph and clue.cause == incident.cause]
    if rule is not None:
        root = root_cause(rule.name, incident.clues)
        graphs = (*(root.graphs if root else ()), *rule.graphs)
        declared = [graph.key if isinstance(graph, Graph) else graph for graph in graphs]
        keys = [key for key in declared if key in keys] or declared
    if not keys and any(clue.kind == ELECTED_CLUE for clue in incident.clues):
        keys = ["term"]
    left_out = {_COMMITS, *(_BETWEEN_MEMBERS if len(state.members) == 1 else ())}
    return (*(key for key in keys if key not in left_out), _COMMITS)
