"""Changes as the timeline words them, and the steps of an incident, in which nothing is said twice."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.model.event import (
    BY_THEN,
    ConnectionEvent,
    Event,
    Gap,
    LeaderChange,
    LeaderLost,
    NodeReach,
    NodeRestarted,
    one_line,
    summary,
)
from helios_desktop.core.model.formatting import age_text, count_text, duration_text, latency_text, size_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.messages import PeerChange, ServerError, Snapshot, StateChange
from helios_desktop.core.model.sentences import as_sentence
from helios_desktop.core.model.timestamps import NS

_SAID_BY: Final = {
    "connection_lost": ("node_unreachable", "status_timeout", "peer_change"),
    "status_timeout": ("node_unreachable",),
    "leader_lost": ("node_unreachable",),
    "status_resumed": ("node_reachable", "node_restarted", "node_crashed"),
    "node_reachable": ("node_restarted", "node_crashed"),
    "node_restarted": ("node_crashed",),
    "gap": ("status_resumed", "node_reachable", "node_restarted", "node_crashed"),
    "error": ("node_unreachable",),
}
"""An event adds nothing to one of these types about the same node at about the same time."""
_SAID_BY_ROLE: Final = {"leader": ("leader_change",), "follower": ("node_restarted", "node_crashed")}
_SAME_TIME_NS: Final = 12 * NS
"""Two status periods, and a little more."""
_ADDED_WORDS: Final = {
    "snapshot": "took a at in",
    "state_change": "became",
    "peer_change": "was to from the cluster at",
    "error": "reported an",
    "node_unreachable": "became stopped responding",
    "node_reachable": "was",
    "status_resumed": "reported",
}
"""The words that a sentence adds to the summary, which is what a journal's full-text index has.

Only for the types that the timeline looks up in that index.
"""


class ChangeLine(NamedTuple):
    """A change below a row of the timeline, and how many times it was repeated at once.

    number: that of its event; negative for a moment of an incident that has no event
    is_exact: False if its time is not known to a fraction of a second
    """

    number: int
    at_ns: int
    text: str
    times: int = 1
    is_exact: bool = True

    @property
    def counted_text(self) -> str:
        """The text, with the number of times if there were several."""
        return self.text + (f" ×{count_text(self.times)}" if self.times > 1 else "")


def change_text(event: Event, subject: str) -> tuple[str, str]:
    """Return what happened to `subject`, and the rest of the sentence, without a full stop."""
    what, more = _words(event, subject)
    if event.follows_gap:
        more = f"{more} {BY_THEN}"
    return one_line(what), one_line(more)


def was_leader_already(event: Event) -> bool:
    """Return whether this event names the first leader, whose election was not seen."""
    return isinstance(event.body, LeaderChange) and event.body.old_leader is None and event.after_ns is None


def _words(event: Event, subject: str) -> tuple[str, str]:
    if isinstance(event.body, LeaderChange):
        return _in_term(f"{subject} {'was' if was_leader_already(event) else 'became'} leader", event.body.term)
    words = _words_about_cluster(event.body, subject) or _words_about_contact(event, subject)
    text = one_line(event.body.summary(event.type))
    return words or (text if subject in text else f"{subject}: {text}", "")


def _words_about_cluster(body: object, subject: str) -> tuple[str, str] | None:
    match body:
        case Snapshot(index=int(index)):
            size = "" if body.size_bytes is None else f": {size_text(body.size_bytes)}"
            took = "" if body.duration_ms is None else f" in {latency_text(body.duration_ms)}"
            return f"{subject} took a snapshot", f"at index {index}{size}{took}"  # as it is searched for
        case StateChange() if body.new_state:
            return _in_term(f"{subject} became {body.new_state.lower()}", body.term)
        case LeaderLost():
            return f"{subject} lost leadership:", body.reason
        case PeerChange(event_type="added" | "removed"):
            verb = "added to" if body.event_type == "added" else "removed from"
            what = f"{body.peer_id or subject} was {verb} the cluster"
            return what, f"at {body.peer_address}" if body.peer_address else ""
        case NodeRestarted():
            # The row has the time of the report that showed it.
            earlier = f"{age_text(body.new_uptime_ns)} earlier, " if body.new_uptime_ns >= 2 * NS else ""
            return f"{subject} restarted", f"{earlier}after an uptime of {age_text(body.old_uptime_ns)}"
        case _:
            return None


def _words_about_contact(event: Event, subject: str) -> tuple[str, str] | None:
    match event.type, event.body:
        case "node_unreachable", NodeReach(reason=reason, is_stopped=is_stopped):
            return (f"{subject} stopped responding", "") if is_stopped else (f"{subject} became unreachable:", reason)
        case "node_reachable" | "status_resumed", _:
            return f"{subject} {'was reachable' if event.type == 'node_reachable' else 'reported'} again", ""
        case "connection_lost", ConnectionEvent(cause=cause):
            why = f"({cause.value.replace('_', ' ')})" if cause.value else ""
            return f"Helios Desktop lost its connection to {subject}", why
        case "gap", Gap(cause="disconnected", until_ns=int(until_ns), since_ns=since_ns):
            return f"Helios Desktop reconnected to {subject}", f"after {duration_text(until_ns - since_ns)}"
        case "error", _:
            return f"{subject} reported an error:", summary(event)
        case _:
            return None


def _in_term(what: str, term: int | None) -> tuple[str, str]:
    return (f"{what},", f"term {term}") if term else (what, "")


def subject_of(event: Event, titles: Mapping[str, str]) -> str:
    """Return the node that an event is about, otherwise the title of the server that reported it."""
    if event.type in ("term_change", "subscription", "monitor_suspended"):
        return event.node  # it does not matter whose message showed these
    return event.node or titles.get(event.observer, event.observer)


def change_line(number: int, event: Event, subject: str) -> ChangeLine:
    """Return a change as one line."""
    return ChangeLine(number, event.at_ns, " ".join(change_text(event, subject)).strip(), 1, not event.follows_gap)


def incident_lines(
    events: Sequence[tuple[int, Event]], titles: Mapping[str, str], incident: Incident | None
) -> list[ChangeLine]:
    """Return the steps of an incident, or of a period without data, from its numbered changes, oldest first."""
    lines: list[ChangeLine] = []
    has_loss = False
    for number, event in without_duplicates(events):
        subject, at_ns = subject_of(event, titles), event.at_ns
        if event.type == "node_unreachable" and incident is not None and not has_loss:
            has_loss = True
            if at_ns - incident.since_ns <= _SAME_TIME_NS:
                # It is only concluded after some seconds, often after the election that it caused.
                at_ns = min(at_ns, incident.since_ns)
                subject += (
                    ", the leader," if incident.faults[0].was_leader and incident.faults[0].node == subject else ""
                )
        line = change_line(number, event, subject)
        if isinstance(event.body, NodeRestarted):  # only the next report of its uptime shows that
            line = line._replace(text=f"{subject} restarted", is_exact=False)
            at_ns = max(at_ns - event.body.new_uptime_ns, 0 if incident is None else incident.since_ns)
        # Of two lines at the same time, the loss of a node is the cause.
        lines.insert(0 if event.type == "node_unreachable" else len(lines), line._replace(at_ns=at_ns))
    merged: list[ChangeLine] = []
    for line in sorted(lines, key=lambda line: line.at_ns):
        if merged and merged[-1].text == line.text:
            merged[-1] = merged[-1]._replace(times=merged[-1].times + 1)
        else:
            merged.append(line)
    return merged


def without_duplicates(events: Sequence[tuple[int, Event]]) -> list[tuple[int, Event]]:
    """Return the numbered events that add something to the others."""
    times_ns: dict[tuple[str, str], list[int]] = {}
    for _number, event in events:
        times_ns.setdefault((event.type, event.node), []).append(event.at_ns)
    return [(number, event) for number, event in events if not _is_said(event, times_ns)]


def _is_said(event: Event, times_ns: Mapping[tuple[str, str], Sequence[int]]) -> bool:
    body = event.body
    better = _SAID_BY_ROLE.get(body.new_state.lower()) if isinstance(body, StateChange) else _SAID_BY.get(event.type)
    others_ns = [at_ns for other in better or () for at_ns in times_ns.get((other, event.node), ())]
    if isinstance(body, ServerError):  # these go on for as long as the node is down
        return body.node_stopped and bool(others_ns)
    return any(abs(at_ns - event.at_ns) <= _SAME_TIME_NS for at_ns in others_ns)


def types_worded_with(phrase: Sequence[str]) -> list[str]:
    """Return the types whose sentence can have one of these tokens although their summary has not."""
    return [
        event_type
        for event_type, words in _ADDED_WORDS.items()
        if any(word.startswith(token) for word in words.split() for token in phrase)
    ]


def change_sentence(event: Event, subject: str | None = None) -> tuple[str, str]:
    """Return `change_text` for a row of its own."""
    subject = subject_of(event, {}) if subject is None else subject
    what, more = change_text(event, subject)
    peer = event.body.peer_id if isinstance(event.body, PeerChange) else ""
    return (what, more) if more else (as_sentence(what, subject, peer), "")
