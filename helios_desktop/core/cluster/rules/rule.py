"""How a rule is declared. Each file in `rules/` has one, and nothing else needs to know it.

Health, incidents, alerts, advice, their descriptions, the graphs and `docs/rules.md` all follow from it.
"""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from enum import Enum, StrEnum, auto
from typing import Final, Literal, NamedTuple

from msgspec.structs import replace

from helios_desktop.core.cluster.health.member_facts import is_any_back
from helios_desktop.core.cluster.health.round_trips import find_intervals
from helios_desktop.core.cluster.rules.context import RuleContext
from helios_desktop.core.model.health import Finding, Health, Reachability
from helios_desktop.core.model.incident import Clue
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.core.model.text_utils import capitalized, members_text
from helios_protocol.sorting import sorted_names

HEALTH: Final = "health"
"""This is the topic of all incidents that are not about a standing condition."""
SILENCE: Final = frozenset({"unreachable", "silent", "not_responding"})
DELAYS: Final = frozenset({"not_responding", "slow_replication"})
STALLS: Final = DELAYS | {"not_applying"}
"""For `Rule.explains`, these say what a member looks like if it is lost, its messages are late, or it is slow.

Here and wherever else a rule is named, it may be that of a plugin. If that is absent, the name matches nothing.
"""
ON_HOST: Final = "ssh {host} "


class Scope(Enum):
    """What the findings of a rule mean for an incident.

    Attributes:
        CAUSE: The fault disturbs the cluster. A member has one cause at a time: the rule with the lowest rank.
        EFFECT: A symptom that blames no member, and is named only if no cause accounts for it.
        CONDITION: Independent of the causes. It gets an incident of its own, unless `Rule.disturbs` is set.
    """

    CAUSE = auto()
    EFFECT = auto()
    CONDITION = auto()


class ToolQuery(StrEnum):
    """A placeholder for `Step.command` that stands for a query with the cluster's own command line tool.

    The cluster's `Adviser` replaces the placeholder with the command, if there is one.
    """

    MEMBER_LIST = "{member_list}"
    STATUS = "{status}"


class Procedure(StrEnum):
    """For `Step.link`: a change to the cluster. Its `Adviser` knows where the instructions are, if there are any."""

    BACK_UP = auto()
    CHANGE_MEMBERS = auto()
    REPAIR_DATA = auto()
    REPLACE_MEMBER = auto()


class Step(NamedTuple):
    """One step of advice. It must be safe even if the diagnosis is wrong.

    The sentences can contain `{nodes}`, `{node}`, `{host}`, `{peers}`, `{at}`, `{pl}` for a plural, and `{ends}` for
    the two sides of the member's links.

    Attributes:
        what: The instruction.
        why: The reason or the rest of the sentence, shown after `what`; "" for none.
        command: A read-only shell command, or "". It can contain `{host}`, `{endpoint}`, `{port}`, `{period}` for the
            options of journalctl, and what the cluster's `Adviser` knows, such as `{log}`. The command is left out if a
            value is unknown. With the prefix `ON_HOST`, it runs on the member's machine.
        link: For a step that changes something: a `Procedure`, or in the rule of a plugin the URL of its instructions.
    """

    what: str
    why: str = ""
    command: str = ""
    link: str = ""


class Variant(NamedTuple):
    """Texts that replace those of a `Rule` if an incident's clues select them. An empty field replaces nothing.

    Attributes:
        why: The explanation of the fault, without a full stop.
        advice: What to do while the fault lasts.
        review: What to do when the fault is over.
    """

    why: str = ""
    advice: Sequence[Step] = ()
    review: Sequence[Step] = ()


@dataclass(frozen=True)
class Graph:
    """A graph with a line per member, which gets a sample with each of its measurements.

    Attributes:
        key: The graph's id. Never change it, because settings and recordings contain it.
        title: The heading.
        unit: The unit of the values; "" for a plain number.
        explanation: What the graph shows, for the user.
        value: Returns the sample from a member's report; None if the report has no such value.
        threshold: A value above it is drawn as a warning.
        is_low_bad: The extreme in an incident is the lowest value, not the peak.
        is_estimate: The values come from the buckets of a histogram, so that a peak can be twice the true one.
    """

    key: str
    title: str
    unit: Literal["ms", "/s", "%", "B", "B/s", ""]
    explanation: str
    value: Callable[[MemberReport], float | None]
    threshold: float = math.inf
    is_low_bad: bool = False
    is_estimate: bool = False


Condition = Callable[[RuleContext], Iterable[Finding]]


def takes_part(facts: RuleContext, node: str) -> bool:
    """Return whether `node`, a key of `facts.members`, is `Reachability.REACHABLE`. Unknown counts as False."""
    return facts.members[node].reachability is Reachability.REACHABLE


def is_back(facts: RuleContext, node: str) -> bool:
    """Return whether there is evidence that a lost member has returned. Suitable for `Rule.can_see`.

    `node`, a key of `facts.members`, must no longer count as lost. It must also be reachable or have a valid report,
    unless a write proves that one of the missing members is back (`is_any_back`).
    """
    if facts.members[node].is_lost:
        return False
    losses = (span for span in facts.state.recent_findings if span.is_lost and span.node in facts.members)
    missing = {span.node: span.last_ns for span in losses if not _is_seen(facts, span.node)}
    return _is_seen(facts, node) or is_any_back(missing, facts.evidence)


def _is_seen(facts: RuleContext, node: str) -> bool:
    return takes_part(facts, node) or node in facts.evidence.valid_observers


def is_measured(facts: RuleContext, node: str) -> bool:
    """Return whether a member is `Reachability.REACHABLE` and has a current `Measurement`. Suitable for `Rule.can_see`.

    A measurement is current for 3.5 s times the slowdown of polling, unless the server refuses connections. `node` must
    be a key of `facts.members`.
    """
    return takes_part(facts, node) and bool(facts.evidence.measurements(node))


def has_round_trips(facts: RuleContext, node: str) -> bool:
    """Return whether a member is `Reachability.REACHABLE`, and the leader has request statistics of its link.

    The link needs at least two intervals in `find_intervals`. For the leader itself, any link counts. `node` must be a
    key of `facts.members`. Suitable for `Rule.can_see`.
    """
    leader = facts.leadership.leader
    links = find_intervals(facts.evidence, leader, facts.members)
    own_links = (intervals for peer, intervals in links.items() if node in (peer, leader))
    return takes_part(facts, node) and any(len(intervals) > 1 for intervals in own_links)


@dataclass(frozen=True, kw_only=True)
class Rule:
    """How one kind of fault is detected, described and handled. The docstring of the rule's file says when it fires.

    The sentences can contain `{nodes}`, `{detail}`, `{probably}`, `{duration}`, and words that agree with the number of
    members: `{is}`, `{was}`, `{has}`, `{does}`, `{its}`, `{each}`, `{where}`, `{s}` after a verb, and `{pl}` or `{es}`
    after a noun. In `why` and in the advice, “member” becomes “node” for a Helios cluster.

    Attributes:
        name: The name of the rule's file, and the `cause` of its findings and incidents.
        condition: Returns the current findings.
        reads: The signals that `condition` uses, as a phrase for the documentation.
        scope: Whether the findings are causes, effects or independent conditions.
        rank: Of two findings, the one with the lower rank explains more.
        label: A few words for the tile of a member.
        active: The headline, and the sentence of an open incident.
        resolved: The sentence of an incident that is over.
        why: The explanation, without a full stop. It is a general truth or a past event, so that it is right during and
            after an incident. `{who}` is the role of the members.
        has_end: False if the fault is a moment, such as a change of the leader.
        advice: What to do while the fault lasts.
        review: What to do when the fault is over; None to use `advice`.
        variants: More specific texts, by the suffix of a clue's kind.
        topic: Conditions with the same topic share an incident; by default, each has its own.
        explains: The rules whose findings are only symptoms of this fault if the same member has them at the same time.
            There must be no cycle.
        doubt: What else would look the same. It is added to the first step of `advice` while the cause is probable.
        graphs: The graphs that show the fault, from cause to effect: the rule's own, or the keys of common graphs.
        refutes: The causes that were only guesses, if this rule finds its own afterwards for the same member and time.
        can_see: Returns whether the current reports would show the fault on the given member. While they would not, the
            fault does not end.
        is_detail_of_one: `{detail}` is about one member, so it is left out for several.
        mentions_writes: The headline already says what happens to writes.
        is_planned: The fault looks like maintenance, so it is only a notice without an alert, unless it is critical.
        is_pattern: The fault is only a label for repeated losses of a member, each of which keeps its own span and row.
        disturbs: The fault harms running members, and can slow or stop writes.
        is_slowness: Writes still work, so an alert waits for about a minute, unless the member is lost.
        is_permanent: The fault cannot be undone. Its incident only expires.
        lingers_ns: For how long the fault is still found after it is over. This time does not count for its duration.
        is_about_network: The links between the members help to understand the fault.
        may_still_vote: The member may have voted all along, so the explanation does not count the remaining votes.
        shows_outage: The messages in its clues are evidence of an outage, whatever the cause of the incident is.
        repeats_title: A clue without a message says no more than the title of the incident, so it is not evidence.

    Raises:
        ValueError: `reads` or `advice` is empty.
    """

    name: str
    condition: Condition
    reads: str
    scope: Scope = Scope.CAUSE
    rank: int
    label: str
    active: str
    resolved: str
    why: str
    has_end: bool = True
    advice: Sequence[Step]
    review: Sequence[Step] | None
    variants: Mapping[str, Variant] = field(default_factory=dict, hash=False)
    topic: str = ""
    explains: AbstractSet[str] = frozenset()
    doubt: str = ""
    graphs: Sequence[Graph | str] = ()
    refutes: AbstractSet[str] = frozenset()
    can_see: Callable[[RuleContext, str], bool] = takes_part
    is_detail_of_one: bool = False
    mentions_writes: bool = False
    is_planned: bool = False
    is_pattern: bool = False
    disturbs: bool = False
    is_slowness: bool = False
    is_permanent: bool = False
    lingers_ns: int = 0
    is_about_network: bool = False
    may_still_vote: bool = False
    shows_outage: bool = False
    repeats_title: bool = False

    def __post_init__(self) -> None:
        if not (self.reads and self.advice):
            raise ValueError(f"the rule {self.name} must say what it reads, and what to do")

    @property
    def incident_topic(self) -> str:
        """The key that groups findings into incidents: findings with the same key share an incident.

        A `Scope.CONDITION` rule without `disturbs` uses its `topic`, or else its `name`. All other rules use `HEALTH`.
        """
        if self.scope is Scope.CONDITION and not self.disturbs:
            return self.topic or self.name
        return HEALTH

    @property
    def has_duration(self) -> bool:
        """Whether `resolved`, the text template for a fault that is over, contains `{duration}`."""
        return "{duration}" in self.resolved

    @property
    def graph_keys(self) -> list[str]:
        """The keys of `graphs`, in the same order."""
        return [graph.key if isinstance(graph, Graph) else graph for graph in self.graphs]

    def is_visible(self, facts: RuleContext, node: str) -> bool:
        """Return whether the current reports would show this rule's fault, so that no finding means no fault.

        Args:
            facts: The input of the rules. Without any valid report, the result is False.
            node: The member, for `can_see`. For "" (the cluster) or a former member, any valid report is enough.
        """
        return bool(facts.evidence.valid_observers) and (node not in facts.members or self.can_see(facts, node))

    def variant(self, clues: Sequence[Clue], nodes: Sequence[str]) -> Variant:
        """Return the entry of `variants` that an incident's clues select; an empty `Variant` if they select none.

        Args:
            clues: The last matching clue wins. Its kind is the rule's name, a colon, and a key of `variants`.
            nodes: The affected members. Each must have a clue of that kind, unless the clue is about the cluster.
        """
        for clue in reversed(clues):
            cause, _colon, suffix = clue.kind.partition(":")
            covered = {other.node for other in clues if other.kind == clue.kind}
            if cause == self.name and suffix in self.variants and (not clue.node or covered.issuperset(nodes)):
                return self.variants[suffix]
        return Variant()

    def find(self, facts: RuleContext, explained: AbstractSet[str] = frozenset()) -> list[Finding]:
        """Evaluate the rule, and return its findings with their cause and their clues. `merge` adds the headlines.

        Args:
            facts: The current reports and verdicts.
            explained: The members for which a better cause was found. A rule with `Scope.CAUSE` drops its DEGRADED
                findings that are only about such members.
        """
        findings = []
        for finding in self.condition(facts):
            can_be_explained = self.scope is Scope.CAUSE and finding.level is Health.DEGRADED and bool(finding.nodes)
            if can_be_explained and explained >= set(finding.nodes):
                continue
            findings.append(self._with_clues(replace(finding, cause=self.name)))
        return findings

    def merge(self, findings: Iterable[Finding]) -> list[Finding]:
        """Merge this rule's findings that have the same `level` and `is_probable`, and add their headlines.

        A merged finding has the members, texts and clues of all its parts, and their earliest `since_ns`.
        """
        merged: dict[tuple[object, ...], Finding] = {}
        for finding in findings:
            key = finding.level, finding.is_probable
            first = merged.setdefault(key, finding)
            if first is finding:
                continue

            times_ns = [part.since_ns for part in (first, finding) if part.since_ns is not None]
            merged[key] = replace(
                first,
                nodes=tuple(sorted_names({*first.nodes, *finding.nodes})),
                since_ns=min(times_ns, default=None),
                text=first.text if finding.text in first.text else f"{first.text} {finding.text}",
                clues=first.clues + finding.clues,
            )
        return [self._with_headline(finding) for finding in merged.values()]

    def _with_clues(self, finding: Finding) -> Finding:
        if finding.clues:
            return finding
        kind = f"{self.name}:note" if finding.level is Health.HEALTHY else self.name
        node = finding.nodes[0] if len(finding.nodes) == 1 else ""
        clue = Clue(kind=kind, node=node, text=finding.text, message=finding.evidence, value=finding.value or 0)
        return replace(finding, clues=(clue,))

    def _with_headline(self, finding: Finding) -> Finding:
        phrase = self.phrase(
            finding.nodes, finding.detail, is_probable=finding.is_probable, is_over=False, duration="", is_leader=False
        )
        label = f"Probably {self.label[:1].lower()}{self.label[1:]}" if finding.is_probable else self.label
        return replace(finding, headline=capitalized(phrase, *finding.nodes), label=label)

    def phrase(
        self, nodes: Sequence[str], detail: str, *, is_probable: bool, is_over: bool, duration: str, is_leader: bool
    ) -> str:
        """Return `active` or `resolved` with its placeholders filled in.

        Args:
            nodes: The IDs of the affected members; empty for the whole cluster.
            detail: The measurement for `{detail}`; "" also removes a trailing ` ({detail})`.
            is_probable: Fill in `{probably}`.
            is_over: Use `resolved` instead of `active`.
            duration: With a leading space, such as " for 20 s"; "" for none.
            is_leader: Add "the leader" after the names. Set it only if `nodes` is just the leader.
        """
        if self.is_detail_of_one and len(nodes) > 1:
            detail = ""
        words = sentence_words(nodes, detail, is_probable=is_probable)

        template = self.resolved if is_over else self.active
        if not detail:  # nothing was measured
            template = template.removesuffix(" ({detail})")
        if is_leader:
            template = template.replace("{nodes} ", "{nodes}, the leader, ", 1)
        return template.format_map(words | {"duration": duration})


def sentence_words(nodes: Sequence[str], detail: str, *, is_probable: bool) -> dict[str, str]:
    """Return the values of the placeholders in the sentences of a rule, except `{duration}` and `{who}`.

    Args:
        nodes: The affected members, whose number decides singular or plural; empty for "the cluster".
        detail: The measurement for `{detail}`, such as "250 ms"; "" for none.
        is_probable: Whether `{probably}` is "probably " or "".
    """
    is_singular = len(nodes) < 2
    return {
        "nodes": members_text(nodes) or "the cluster",
        "watched": members_text(nodes) or "the watched part of the cluster",
        "detail": detail,
        "probably": "probably " if is_probable else "",
        "is": "is" if is_singular else "are",
        "was": "was" if is_singular else "were",
        "has": "has" if is_singular else "have",
        "does": "does" if is_singular else "do",
        "each": "" if is_singular else "each ",
        "its": "its" if is_singular else "their",
        "s": "s" if is_singular else "",
        "pl": "" if is_singular else "s",
        "where": f"on {members_text(nodes)}" if nodes else "within the cluster",
        "es": "" if is_singular else "es",
    }
