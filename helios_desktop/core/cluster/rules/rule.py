"""How a rule is declared. Each file in `rules/` has one, and nothing else needs to know it.

Health, incidents, alerts, advice, their stories, the graphs and `docs/rules.md` all follow from it.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Final, Literal, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.health.round_trips import find_intervals
from helios_desktop.core.cluster.rules.clues import LOST_CLUE
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.health import Finding, Health, Reachability
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.report import MemberReport, ProvedCondition
from helios_desktop.core.model.sentences import as_sentence, members_text

ON_HOST: Final = "ssh {host} "
_LEVELS: Final = {Severity.CRITICAL: Health.CRITICAL, Severity.WARNING: Health.DEGRADED}


class Scope(Enum):
    """How the findings of a rule are grouped into incidents."""

    CAUSE = auto()  # it disturbs the cluster. Findings about the same members, or that began together, are one incident
    EFFECT = auto()  # it belongs to the incident of its cause, and is one of its own only while no cause is known
    CONDITION = auto()  # it is independent of everything else: one incident per rule


class Step(NamedTuple):
    """One step of advice. It must be safe even if the diagnosis is wrong.

    The sentences can contain `{nodes}`, `{node}`, `{host}`, `{peers}`, `{at}`, `{pl}` for a plural, and `{ends}` for
    the two sides of its links.

    command: it only reads. It can contain `{host}`, `{endpoint}`, its `{port}`, `{period}` for the options of
             journalctl, and the names in `Reader.programs`. It is left out if one of them is unknown. After `ON_HOST`,
             it runs on the member's machine. Over SSH, another one with the member's address runs on a peer's
    link:    for a step that changes something, one of the `procedures`. It is left out for other servers than etcd
    """

    what: str
    why: str = ""
    command: str = ""
    link: str = ""


class Variant(NamedTuple):
    """More specific texts for one incident. Each overrides the rule's field of the same name, unless it is empty."""

    why: str = ""
    advice: Sequence[Step] = ()
    review: Sequence[Step] = ()


@dataclass(frozen=True)
class Graph:
    """A graph with a line per member, which gets a sample with each of its measurements.

    key:   never changed, because settings and recordings contain it
    value: takes the member's report; returns None if it has no such value
    high:  a higher value is drawn like a warning
    is_low_bad: its extreme in an incident is the lowest value, not the peak
    is_estimate: its values come from the buckets of a histogram, so that a peak can be twice the true one
    """

    key: str
    title: str
    unit: Literal["ms", "/s", "%", "B", "B/s", ""]
    explanation: str
    value: Callable[[MemberReport], float | None]
    high: float = math.inf
    is_low_bad: bool = False
    is_estimate: bool = False


Condition = Callable[[Facts], Iterable[Finding]]


def takes_part(facts: Facts, node: str) -> bool:
    """Return whether the member is known to take part in the cluster."""
    return facts.members[node].reachability is Reachability.REACHABLE


def is_measured(facts: Facts, node: str) -> bool:
    """Return whether the member takes part, and its metrics are current."""
    return takes_part(facts, node) and bool(facts.evidence.measurements(node))


def has_round_trips(facts: Facts, node: str) -> bool:
    """Return whether the member takes part, and the leader has reported its requests to it several times."""
    leader = facts.leadership.leader
    links = find_intervals(facts.evidence, leader, facts.members)
    return takes_part(facts, node) and any(len(found) > 1 for peer, found in links.items() if node in (peer, leader))


@dataclass(frozen=True, kw_only=True)
class Rule:
    """A rule. Its name, which is the cause of its incidents, is that of its file, whose docstring says when it fires.

    The sentences can contain `{nodes}`, `{detail}`, `{probably}`, `{duration}`, and words that agree with the number of
    members: `{is}`, `{was}`, `{has}`, `{its}`, `{s}` after a verb, `{pl}` or `{es}` after a noun, and `{where}`.

    reads:      the signals that its condition uses, as a phrase for `docs/rules.md`
    mixin_alerts: the alerts of etcd's monitoring mixin to which it is a counterpart
    rank:       of two findings, the one with the lower rank explains more
    label:      a few words for the tile of a member
    active:     the headline, and the sentence of an open incident; resolved: that of one that is over
    why:        a general truth or a past event, so that it is right during and after an incident. It has no full stop.
                `{who}` is the role of its members
    begins, ends: the first and the last mark of its timeline, in the past tense. `ends` is "" if it has no duration
    advice:     what to do while it lasts; review: what to do when it is over, None if that is the same
    variants:   more specific texts, by the suffix of a clue's kind
    advice_without_quorum: what to do instead if too few voters are left, so that the members cannot be changed
    topic:      conditions with the same one share an open incident, whose cause is that of the lowest rank
    leads_to:   causes that it can bring about. Their incident names it if it has a clue of it, and adds its `review`
    doubt:      what else would look the same. It is added to the first step of `advice` while the cause is probable
    graphs:     the graphs that show it, from cause to effect: its own, or the keys of those that each cluster has
    refutes:    a cause of a lower rank that it replaces in an incident, unless it is only probable
    can_see:    whether the present reports of a member would show it. Without that, an incident is not resolved
    is_detail_of_one: its detail is about one member, so a finding about several has none
    mentions_writes: its headline already says what happens to writes
    is_planned: it looks like maintenance: a calm line, without an alert
    disturbs:   writes that are slow or stopped while it lasts are its effect, however long it has lasted
    is_permanent: it cannot be undone. Its incident only expires
    lingers_ns: for how long it is still found after it is over, which does not count for its duration
    is_about_network: the links between the members help to understand it
    """

    name: str
    condition: Condition
    reads: str
    mixin_alerts: Sequence[str] = ()
    scope: Scope = Scope.CAUSE
    rank: int
    label: str
    active: str
    resolved: str
    why: str
    begins: str
    ends: str
    advice: Sequence[Step]
    review: Sequence[Step] | None
    variants: Mapping[str, Variant] = field(default_factory=dict, hash=False)
    advice_without_quorum: Sequence[Step] = ()
    topic: str = ""
    leads_to: Sequence[str] = ()
    doubt: str = ""
    graphs: Sequence[Graph | str] = ()
    refutes: str = ""
    can_see: Callable[[Facts, str], bool] = takes_part
    is_detail_of_one: bool = False
    mentions_writes: bool = False
    is_planned: bool = False
    disturbs: bool = False
    is_permanent: bool = False
    lingers_ns: int = 0
    is_about_network: bool = False

    def __post_init__(self) -> None:
        if not (self.reads and self.advice):
            raise ValueError(f"the rule {self.name} must say what it reads, and what to do")

    @property
    def is_erratic(self) -> bool:
        """Whether it harms only now and then, as lost packets do. A few calm seconds do not show its end."""
        return self.disturbs and self.is_about_network

    def variant(self, clues: Sequence[Clue], nodes: Sequence[str]) -> Variant:
        """Return the variant for the latest kind of clue that was found for the cluster, or for all of `nodes`."""
        for clue in reversed(clues):
            cause, _colon, suffix = clue.kind.partition(":")
            covered = {other.node for other in clues if other.kind == clue.kind}
            if cause == self.name and suffix in self.variants and (not clue.node or covered.issuperset(nodes)):
                return self.variants[suffix]
        return Variant()

    def find(self, facts: Facts, explained: AbstractSet[str] = frozenset()) -> list[Finding]:
        """Return the findings with their sentences. Those that differ only in their members become one.

        explained: the members for which a better cause was found
        """
        merged: dict[tuple[object, ...], Finding] = {}
        # With hindsight, the source has proved all that there is. A rule would misread its rare reports.
        inferred = () if facts.evidence.capabilities.has_hindsight else self.condition(facts)
        for found in map(self._with_clues, (*self._find_proved(facts), *inferred)):
            is_cause = self.scope is Scope.CAUSE and found.level is Health.DEGRADED and found.nodes
            if is_cause and explained >= set(found.nodes):
                continue
            first = merged.setdefault((found.level, found.is_probable), found)
            if first is not found:
                times_ns = [finding.since_ns for finding in (first, found) if finding.since_ns is not None]
                merged[found.level, found.is_probable] = replace(
                    first,
                    nodes=tuple(sorted({*first.nodes, *found.nodes})),
                    since_ns=min(times_ns, default=None),
                    text=first.text if found.text in first.text else f"{first.text} {found.text}",
                    clues=first.clues + found.clues,
                )
        return [self.describe(found) for found in merged.values()]

    def _find_proved(self, facts: Facts) -> Iterator[Finding]:
        """Yield what a source has itself proved, if it has this cause."""
        for condition in facts.evidence.conditions.get(self.name, ()):
            yield Finding(
                nodes=condition.nodes,
                text=condition.text,
                level=_LEVELS.get(condition.severity, Health.HEALTHY),
                evidence=next(iter(condition.evidence), None),
                since_ns=condition.since_ns,
                is_probable=condition.is_probable,
                detail=condition.detail,
                value=condition.value,
                clues=self._logged_clues(condition) if facts.evidence.capabilities.has_hindsight else (),
            )

    def _logged_clues(self, proved: ProvedCondition) -> tuple[Clue, ...]:
        """Return a clue for the two best lines that show it, and a mark for each member that is lost."""
        node, value = proved.nodes[0] if len(proved.nodes) == 1 else "", proved.value or 0
        kind = f"{self.name}:{proved.variant}" if proved.variant else self.name
        first = Clue(kind=kind, node=node, text=proved.text, message=next(iter(proved.evidence), None), value=value)
        text = "A related line:"
        clues = [
            first,
            *(
                replace(first, kind=f"{self.name}:2", node="", text=text, message=observation)
                for observation in proved.evidence[1:2]
            ),
        ]
        return (*clues, *(Clue(kind=LOST_CLUE, node=node) for node in proved.nodes if proved.is_lost))

    def _with_clues(self, found: Finding) -> Finding:
        if found.clues:
            return found
        kind = f"{self.name}:note" if found.level is Health.HEALTHY else self.name
        node = found.nodes[0] if len(found.nodes) == 1 else ""
        clue = Clue(kind=kind, node=node, text=found.text, message=found.evidence, value=found.value or 0)
        return replace(found, clues=(clue,))

    def describe(self, found: Finding) -> Finding:
        """Return the finding with the sentences for its members."""
        if self.is_detail_of_one and len(found.nodes) > 1:
            found = replace(found, detail="")
        words = sentence_words(found.nodes, found.detail, is_probable=found.is_probable)
        active, resolved = self.active.format_map(words), self.resolved.format_map(words)
        active, resolved = active.removesuffix(" ()"), resolved.removesuffix(" ()")  # nothing was measured
        headline = as_sentence(active.replace("{duration}", ""), next(iter(found.nodes), "")).removesuffix(".")
        label = f"Probably {self.label[:1].lower()}{self.label[1:]}" if found.is_probable else self.label
        return replace(found, cause=self.name, headline=headline, phrases=(active, resolved), label=label)


def sentence_words(nodes: Sequence[str], detail: str, *, is_probable: bool) -> dict[str, str]:
    """Return the values of the placeholders in the sentences of a rule. `{duration}` stays as it is."""
    is_one = len(nodes) < 2
    return {
        "nodes": members_text(nodes) or "the cluster",
        "detail": detail,
        "probably": "probably " if is_probable else "",
        "duration": "{duration}",
        "is": "is" if is_one else "are",
        "was": "was" if is_one else "were",
        "has": "has" if is_one else "have",
        "its": "its" if is_one else "their",
        "s": "s" if is_one else "",
        "pl": "" if is_one else "s",
        "where": f"on {members_text(nodes)}" if nodes else "between members",
        "es": "" if is_one else "es",
    }
