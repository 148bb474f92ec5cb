"""Select and format the evidence for an incident's diagnosis."""

from collections.abc import Callable
from typing import Final, NamedTuple

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.title import TOGETHER_NS
from helios_desktop.core.diagnosis.rules.catalog import RULES
from helios_desktop.core.model.fault import ELECTED_CLUE, KEPT_RUNNING_CLUE, LOST_CLUE, REPORTED_STOP_CLUE, Clue
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.text.sentences import members_text
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import EpochNs

MAX_EVIDENCE: Final = 4

_GENERAL_CLUES: Final = {LOST_CLUE: 2, ELECTED_CLUE: 3, KEPT_RUNNING_CLUE: 4}
"""Sort ranks for evidence that is not specific to a cause, such as an election. Lower is more relevant.

Ranks start at 2, because evidence for the incident's main cause has rank 0, and evidence for other causes has rank 1.
"""


class EvidenceLine(NamedTuple):
    """One observation that supports the diagnosis of an incident.

    Attributes:
        what: The timestamp and the first sentence of the observation's description.
        more: The rest of the description, or "".
        source: The origin of `message`, such as "message from node1". Empty if there is no message.
        message: The raw message, or None if the evidence is that messages are missing.
    """

    what: str
    more: str = ""
    source: str = ""
    message: Observation | None = None


class _Candidate(NamedTuple):
    """An evidence line before the incident's evidence list is truncated and sorted by time.

    Attributes:
        at_ns: When the evidence was observed.
        line: The line to display.
        addition: A sentence such as "The same applies to node2.", or "". It is kept apart from `line.more`, because
            that text is dropped if it repeats an earlier line's.
    """

    at_ns: int
    line: EvidenceLine
    addition: str


def evidence_of(
    incident: Incident, state: ClusterState, time_text: Callable[[EpochNs], str]
) -> tuple[EvidenceLine, ...]:
    """Return the most relevant evidence for an incident's diagnosis, oldest first.

    Members with the same evidence are listed together on one line.
    """
    clues_by_text: dict[str, list[Clue]] = {}
    for clue in _relevant_clues(incident):
        clues_by_text.setdefault(clue.text.removeprefix(clue.node), []).append(clue)

    candidates: list[_Candidate] = []
    for first, *others in clues_by_text.values():
        at_ns = _seen_ns(first)
        what, stop, more = f"{time_text(at_ns)}: {first.text}".partition(". ")
        addition = ""
        if names := sorted_names({clue.node for clue in others} - {first.node, ""}):
            # A report may arrive long after the event, since the monitor may have reconnected late.
            is_together = all(abs(_seen_ns(clue) - at_ns) < TOGETHER_NS for clue in others)
            when = "" if is_together else f", as seen by {time_text(max(map(_seen_ns, others)))}"
            addition = f"The same applies to {members_text(names)}{when}."

        source = _source(first.message, state)
        line = EvidenceLine(what + stop.strip(), more, source, first.message)
        candidates.append(_Candidate(at_ns, line, addition))

    further_causes = len({fault.cause for fault in incident.faults}) - 1
    lines: list[EvidenceLine] = []
    explanations: set[str] = set()
    for _at_ns, line, addition in sorted(candidates[: MAX_EVIDENCE + further_causes], key=lambda item: item.at_ns):
        is_repeat = line.more in explanations
        explanations.add(line.more)
        more = addition if is_repeat else f"{line.more} {addition}".strip()
        lines.append(line._replace(more=more))
    return tuple(lines)


def _seen_ns(clue: Clue) -> int:
    return clue.at_ns if clue.message is None else clue.message.received_ns


def _relevant_clues(incident: Incident) -> list[Clue]:
    """Return the clues to show as evidence, most relevant first.

    Clues that only describe the incident's consequences are omitted. They do not support the diagnosis, and the
    incident description already reports them as its impact.
    """
    causes = {fault.cause for fault in incident.faults}
    symptoms = {symptom for cause in causes & RULES.keys() for symptom in RULES[cause].explains}
    kinds = {(clue.kind, clue.node) for clue in incident.clues}

    def order(clue: Clue) -> tuple[int, int]:
        rank_of_cause = 0 if clue.cause == incident.cause else 1
        return _GENERAL_CLUES.get(clue.kind, rank_of_cause), clue.at_ns

    def is_shown(clue: Clue) -> bool:
        if clue.kind == ELECTED_CLUE:
            return True
        if incident.nodes and clue.node not in ("", *incident.nodes):
            return False  # this member was only briefly suspected

        rule = RULES.get(clue.cause)
        if rule is not None and rule.shows_outage:
            return clue.message is not None
        if clue.kind == LOST_CLUE:
            return (REPORTED_STOP_CLUE, clue.node) not in kinds  # both quote the same report
        if clue.kind == KEPT_RUNNING_CLUE:
            return len(incident.faults) == 1 and (f"{incident.cause}:note", clue.node) not in kinds

        repeats_title = incident.is_planned or (rule is not None and rule.repeats_title)
        is_new = clue.message is not None or not repeats_title
        return clue.cause in causes | symptoms and is_new

    return sorted((clue for clue in incident.clues if clue.text and is_shown(clue)), key=order)


def _source(message: Observation | None, state: ClusterState) -> str:
    if message is None:
        return ""

    observer = state.observers.get(message.observer)
    node = None if observer is None else observer.node
    path = message.source.rpartition(" ")[2]
    if message.kind is Kind.CONNECTION:
        return f"connection to {node or message.observer}"
    return f"{path or 'message'} from {node or message.observer}"
