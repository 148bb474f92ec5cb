"""How a rule is declared. Each file in `rules/` has one, and nothing else needs to know it.

Health, incidents, alerts, advice, the report, the graphs and `docs/rules.md` all follow from the declaration.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from enum import Enum, auto
from typing import Literal, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.facts import Facts
from helios_desktop.core.cluster.health import Finding, Health, Reachability
from helios_desktop.core.model.report import MemberReport
from helios_desktop.core.model.sentences import as_sentence, members_text


class Scope(Enum):
    """How the findings of a rule are grouped into incidents."""

    CAUSE = auto()  # it disturbs the cluster. Findings about the same members, or that began together, are one incident
    EFFECT = auto()  # it belongs to the incident of its cause, and is one of its own only while no cause is known
    CONDITION = auto()  # it is independent of everything else: one incident per rule


class Step(NamedTuple):
    """One step of advice. It must be safe even if the diagnosis is wrong.

    All texts can contain `{nodes}`, `{node}`, `{host}`, `{member_id}`, `{endpoint}`, `{peers}` and `{at}`. A command
    can also contain the names in `Capabilities.programs`, and is left out if the source lacks one of them.
    """

    what: str
    why: str = ""
    command: str = ""


@dataclass(frozen=True)
class Graph:
    """A graph with a line per member, which gets a sample with each of its measurements.

    key:   never changed, because settings and recordings contain it
    value: takes the member's report; returns None if it has no such value
    high:  a higher value is drawn like a warning
    """

    key: str
    title: str
    unit: Literal["ms", "/s", "%", ""]
    explanation: str
    value: Callable[[MemberReport], float | None]
    high: float = math.inf


Condition = Callable[[Facts], Iterable[Finding]]


def takes_part(facts: Facts, node: str) -> bool:
    """Return whether the member is known to take part in the cluster."""
    return facts.members[node].reachability is Reachability.REACHABLE


def is_measured(facts: Facts, node: str) -> bool:
    """Return whether the member takes part, and its metrics are current."""
    return takes_part(facts, node) and bool(facts.evidence.measurements(node))


@dataclass(frozen=True, kw_only=True)
class Rule:
    """A rule. Its name, which is the cause of its incidents, is that of its file.

    The sentences can contain `{nodes}`, `{detail}`, `{probably}`, `{duration}`, and words that agree with the number of
    members: `{is}`, `{was}`, `{has}` and `{s}`.

    rank:       of two findings, the one with the lower rank explains more
    label:      a few words for the tile of a member
    active:     the headline, and the sentence of an open incident; resolved: that of one that is over
    question:   what a report asks about it; the advice is the answer
    graphs:     the graphs that show it: its own, or the keys of those that each cluster has
    can_see:    whether the present reports of a member would show it. Without that, an incident is not resolved
    is_planned: it looks like maintenance: a calm line, without an alert
    disturbs:   writes that are slow or stopped while it lasts are its effect, however long it has lasted
    is_permanent: it cannot be undone. Its incident only expires
    """

    name: str
    condition: Condition
    scope: Scope = Scope.CAUSE
    rank: int
    label: str
    active: str
    resolved: str
    question: str
    advice: Sequence[Step]
    graphs: Sequence[Graph | str] = ()
    can_see: Callable[[Facts, str], bool] = takes_part
    is_planned: bool = False
    disturbs: bool = False
    is_permanent: bool = False

    def find(self, facts: Facts, explained: AbstractSet[str] = frozenset()) -> list[Finding]:
        """Return the findings with their sentences. Those that differ only in their members become one.

        explained: the members for which a better cause was found
        """
        merged: dict[tuple[object, ...], Finding] = {}
        for found in self.condition(facts):
            is_cause = self.scope is Scope.CAUSE and found.level is Health.DEGRADED and found.nodes
            if is_cause and explained >= set(found.nodes):
                continue
            first = merged.setdefault((found.level, found.is_probable), found)
            if first is not found:
                times_ns = [one.since_ns for one in (first, found) if one.since_ns is not None]
                merged[found.level, found.is_probable] = replace(
                    first,
                    nodes=tuple(sorted({*first.nodes, *found.nodes})),
                    since_ns=min(times_ns, default=None),
                    text=first.text if found.text in first.text else f"{first.text} {found.text}",
                )
        return [self.describe(found) for found in merged.values()]

    def describe(self, found: Finding) -> Finding:
        """Return the finding with the sentences for its members."""
        is_one = len(found.nodes) < 2
        words: Mapping[str, str] = {
            "nodes": members_text(found.nodes) or "the cluster",
            "detail": found.detail,
            "probably": "probably " * found.is_probable,
            "duration": "{duration}",
            "is": "is" if is_one else "are",
            "was": "was" if is_one else "were",
            "has": "has" if is_one else "have",
            "s": "s" * is_one,
        }
        active, resolved = self.active.format_map(words), self.resolved.format_map(words)
        headline = as_sentence(active.replace("{duration}", ""), next(iter(found.nodes), "")).removesuffix(".")
        label = f"Probably {self.label[:1].lower()}{self.label[1:]}" if found.is_probable else self.label
        return replace(found, cause=self.name, headline=headline, phrases=(active, resolved), label=label)
