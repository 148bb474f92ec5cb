"""Report section that lists what was and was not checked, as evidence for a "no incidents" result.

The list is derived from each rule's graphs, thresholds and required data.
"""

import math
from collections import Counter
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final, NamedTuple

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.health.evidence import Evidence
from helios_desktop.core.diagnosis.health.leader import find_leadership
from helios_desktop.core.diagnosis.health.writes import evaluate_writes
from helios_desktop.core.diagnosis.rules.catalog import GRAPHS, rules_for
from helios_desktop.core.diagnosis.rules.context import RuleContext
from helios_desktop.core.diagnosis.rules.rule import is_participating
from helios_desktop.core.export.report_charts import Curves
from helios_desktop.core.export.report_runs import ReportedRun, ReportedRuns
from helios_desktop.core.model.health import Reachability
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.projection.history.roles import role_intervals
from helios_desktop.core.text.formatting import UNKNOWN, age_text, count_text, total_length_text
from helios_desktop.core.text.sentences import members_text, names_text, plural
from helios_desktop.core.timeline.range_summary import last_write_ns
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS

_DESCRIBED: Final = ("term", "commit_rate")
"""Keys of graphs that have no meaningful worst value.

The report describes these metrics in prose instead, under "Leader" and "Writes".
"""
_MAX_WAIT_NS: Final = 7 * NS
"""Maximum time allowed for a run's first messages to arrive.

The report does not count this wait as missing data. The allowance is normally the time it takes a server's status to
become stale. It needs a cap because that time is very long for log sources.
"""
_UNMEASURED: Final = "Disks, database and load were not measured."
_CLIENTS: Final = "Clients and their network paths to the cluster were not monitored."


class MeasurementSummary(NamedTuple):
    """The worst value of a graph, formatted for the report.

    Attributes:
        title: The title of the graph.
        worst: The worst value, with its unit.
        word: Label for `worst`: "peak" or "lowest".
        usual: The median of the member with the worst value, with its unit.
        limit: The warning threshold, or "" if there is no fixed threshold.
        member: The members that had the worst value, or "all".
        samples: The number of samples in all lines.
        is_high: Whether the worst value is above the threshold.
        explanation: Description of the metric.
    """

    title: str
    worst: str
    word: str
    usual: str
    limit: str
    member: str
    samples: int
    is_high: bool
    explanation: str


@dataclass(frozen=True)
class RangeChecks:
    """Evidence that a time range had no incidents.

    Attributes:
        findings: (topic, text) pairs, with topics such as "Leader" and "Writes".
        measured: The worst value of each graph, starting with graphs that have a threshold.
        unchecked: Messages describing what could not be checked.
        lines: Short summary for terminal output. The first item continues the line that says "no incidents".
    """

    findings: Sequence[tuple[str, str]]
    measured: Sequence[MeasurementSummary]
    unchecked: Sequence[str]
    lines: Sequence[str]


def checked_curves(span: RangeNs, source: str) -> list[Curves]:
    """Create an empty sample collector for each graph that a source's health rules check.

    Load the samples with `RecordedRange.fill`.

    Args:
        span: Start and end of the time range.
        source: The name of the recorded data source.
    """
    keys = (key for rule in rules_for(source) for key in rule.graph_keys)
    return [Curves(span, [key]) for key in dict.fromkeys(keys) if key not in _DESCRIBED]


def summarize_checks(summary: ReportedRuns, curves: Sequence[Curves]) -> RangeChecks | None:
    """Return the report section that lists what was and was not checked in a time range without incidents.

    Args:
        summary: The summary of the report's time range.
        curves: The loaded samples of the graphs that the health rules check (see `checked_curves`).

    Returns:
        The section, or None if there was an incident or no members are known.
    """
    if summary.incidents or not any(run.end.members for run in summary.runs):
        return None

    measurements: dict[str, MeasurementSummary] = {}
    missing_titles = []
    for graph in curves:
        key = graph.keys[0]
        if worst := _worst(graph, summary.end):
            measurements[key] = worst
        elif key in GRAPHS:
            missing_titles.append(GRAPHS[key].title)
    checked_labels, unchecked_labels = _rules_without_graphs(summary.runs, measurements)

    length = age_text(_observed_ns(summary))
    members = _members_text(summary)
    leader = _leader_text(summary)
    writes = _writes_text(summary)

    findings = [
        ("Period", _period_text(summary, length)),
        (f"{summary.end.noun.capitalize()}s", members),
        ("Leader", leader),
        ("Writes", writes),
    ]
    if limits := _limits_text(list(measurements.values())):
        findings.append(("Measurements", limits))
    if checked_labels:
        findings.append(("Other checks", f"No sign of: {names_text(checked_labels)}."))

    unmeasured = _unmeasured_text(summary, curves, missing_titles)
    unmeasured_in_short = unmeasured if any(key in GRAPHS for key in measurements) else _UNMEASURED
    without_data = f"No data for: {names_text(unchecked_labels)}." if unchecked_labels else ""
    unchecked = [unmeasured or unmeasured_in_short, without_data, summary.end.health.blind_spot, _CLIENTS]

    gap_count = len(summary.no_data)
    gaps = f", with {plural(gap_count, 'gap')}" if gap_count else ""
    lines = [
        f"in {length}{gaps}. {members} {leader} {writes}",
        f"{limits} {unmeasured_in_short}".strip(),
    ]
    rows = sorted(measurements.values(), key=lambda measurement: not measurement.limit)
    return RangeChecks(findings, rows, list(filter(None, unchecked)), list(filter(None, lines)))


# --- Period, members, leader, writes ----------------------------------------------------------------------------------


def _overlap_ns(run: ReportedRun, since_ns: int, until_ns: int | None) -> int:
    return max(0, min(until_ns or run.until_ns, run.until_ns) - max(since_ns, run.since_ns))


def _observed_ns(summary: ReportedRuns) -> int:
    missing_ns = sum(_overlap_ns(run, *period) for run in summary.runs for period in summary.no_data)
    return sum(run.until_ns - run.since_ns for run in summary.runs) - missing_ns


def _unknown_ns(summary: ReportedRuns, known_ns: int) -> int:
    """Return how much of the monitored time had no data. `known_ns` is the time that had data.

    The result is 0 if some data arrived, and the wait for each run's first messages could explain all the
    missing time.
    """
    valid_ns = max((observer.valid_ns for observer in summary.end.observers.values()), default=0)
    wait_ns = min(_MAX_WAIT_NS, valid_ns) * len(summary.runs)
    unknown_ns = _observed_ns(summary) - known_ns
    return unknown_ns if unknown_ns > wait_ns or not known_ns else 0


def _period_text(summary: ReportedRuns, length: str) -> str:
    if not summary.no_data:
        return f"{length}."
    missing = total_length_text(summary.no_data)
    return f"{length}. Nothing is known about another {missing}, in {plural(len(summary.no_data), 'gap')}."


def _reachable_ns(summary: ReportedRuns, nodes: Sequence[str]) -> Counter[str]:
    """Return the total time for which each node was known to be reachable."""
    known_ns = Counter[str]()
    for run in summary.runs:
        for node in nodes:
            for role in role_intervals(tuple(run.roles.get(node, ())), run.until_ns):
                if role.reachability is Reachability.REACHABLE:
                    known_ns[node] += _overlap_ns(run, role.since_ns, role.until_ns)
    return known_ns


def _members_text(summary: ReportedRuns) -> str:
    nodes = sorted_names({node for run in summary.runs for node in run.end.members})
    known_ns = _reachable_ns(summary, nodes)
    seen_nodes = [node for node in nodes if known_ns[node]]
    unknown_ns = {node: _unknown_ns(summary, known_ns[node]) for node in seen_nodes}

    sentences = []
    if steady_nodes := [node for node in seen_nodes if not unknown_ns[node]]:
        when = "whenever observed" if summary.no_data else "throughout"  # nothing is known about the gaps
        sentences.append(f"{members_text(steady_nodes)} participated {when}.")
    if partly_seen_nodes := [node for node in seen_nodes if unknown_ns[node]]:
        longest = age_text(max(unknown_ns.values()))
        sentences.append(f"Participation unknown for up to {longest}: {members_text(partly_seen_nodes)}.")
    if unseen_nodes := [node for node in nodes if not known_ns[node]]:
        sentences.append(f"Participation unknown: {members_text(unseen_nodes)}.")

    monitored_nodes = {observer.node for run in summary.runs for observer in run.end.observers.values()}
    if unmonitored_nodes := [node for node in seen_nodes if node not in monitored_nodes]:
        sentences.append(f"Monitored only through peers: {members_text(unmonitored_nodes)}.")
    return " ".join(sentences)


def _leader_text(summary: ReportedRuns) -> str:
    spans = []
    known_ns = 0
    for run in summary.runs:
        for span in run.end.leaderships:
            if length_ns := _overlap_ns(run, span.since_ns, span.until_ns):
                spans.append(span)
                known_ns += length_ns
    if not spans:
        return "The leader is unknown."

    terms = groupby((span.leader, span.term) for span in spans)
    leaders = [leader if term is None else f"{leader} in term {term}" for (leader, term), _repeats in terms]
    unknown_ns = _unknown_ns(summary, known_ns)
    if len(leaders) > 1:
        text = f"The leaders were {members_text(leaders)}."
    elif (spans[0].elected_ns or 0) >= summary.runs[0].since_ns:
        text = f"The leader was {leaders[0]}, elected during this period."
    else:
        # Only an unchanged term rules out an election between two reports.
        ends_without_data = any(span.until_ns is None for span in summary.end.blind_spans)
        is_proved = not (unknown_ns or ends_without_data) and spans[0].term is not None
        text = f"The leader was {leaders[0]}{', and there was no election' if is_proved else ''}."
    return f"{text} For {age_text(unknown_ns)}, the leader is unknown." if unknown_ns else text


def _writes_text(summary: ReportedRuns) -> str:
    last_ns = last_write_ns((run.end for run in summary.runs), summary.runs[0].since_ns)
    if last_ns is None:
        return "No writes were seen, so write status is unknown."

    # Writes may also have been detected after a gap, and nothing is known after the last status.
    end = summary.end
    seen_ns = max((observer.freshness.last_status_ns or 0 for observer in end.observers.values()), default=0)
    idle_ns = max(0, seen_ns - max(last_ns, end.writes.since_ns))
    if _unknown_ns(summary, _observed_ns(summary) - idle_ns):
        return f"Writes were applied, but none in the last {age_text(idle_ns)} with data. No outage was seen."
    return "Writes were applied, and no outage was seen."


# --- Measurements and rules -------------------------------------------------------------------------------------------


def _worst(curves: Curves, state: ClusterState) -> MeasurementSummary | None:
    graph = next(curves.graphs(state), None)
    if graph is None:
        return None
    definition, lines = graph
    first_line, _curve = lines[0]
    if first_line.key.kind == "rpc_range":  # no rule checks these
        return None

    if definition.is_low_bad:
        values = {line.name: float(curve.low.min()) for line, curve in lines}
        worst = min(values.values())
    else:
        values = {line.name: float(curve.high.max()) for line, curve in lines}
        worst = max(values.values())
    names = [name for name, value in values.items() if value == worst]
    worst_curve = next(curve for line, curve in lines if line.name in names)
    usual = worst_curve.usual(unusual=())

    return MeasurementSummary(
        title=definition.title,
        worst=definition.value_text(worst),
        word="lowest" if definition.is_low_bad else "peak",
        usual=UNKNOWN if usual is None else definition.usual_text(usual, worst),
        limit=definition.quantity.text(definition.threshold) if math.isfinite(definition.threshold) else "",
        member="all" if len(names) == len(state.members) > 1 else members_text(sorted_names(names)),
        samples=sum(curve.samples for _line, curve in lines),
        is_high=worst > definition.threshold,
        explanation=definition.explanation,
    )


def _limits_text(measured: Sequence[MeasurementSummary]) -> str:
    limited_rows = [row for row in measured if row.limit]
    if not limited_rows:
        return ""

    excesses = [f"{row.title} ({row.worst} on {row.member}, limit {row.limit})" for row in limited_rows if row.is_high]
    if not excesses:
        return f"No measurement exceeded its limit ({count_text(len(limited_rows))} checked)."
    others = " The other measurements stayed within their limits." if len(excesses) < len(limited_rows) else ""
    return f"Above the limit at times, without causing an incident: {names_text(excesses)}.{others}"


def _unmeasured_text(summary: ReportedRuns, curves: Sequence[Curves], missing: Sequence[str]) -> str:
    measured_nodes: set[str] = set()
    for graph in curves:
        if graph.keys[0] in GRAPHS:
            for _definition, lines in graph.graphs(summary.end):
                measured_nodes.update(line.name for line, _curve in lines)
    other_nodes = [node for node in summary.end.members if node not in measured_nodes]

    sentences = [f"Not measured: {names_text(missing)}."] if missing else []
    if measured_nodes and other_nodes:
        sentences.append(f"Nothing was measured on {members_text(other_nodes)}.")
    return " ".join(sentences)


def _rules_without_graphs(runs: Sequence[ReportedRun], measured: Container[str]) -> tuple[list[str], list[str]]:
    """Return the quoted labels of health rules that have no graph, as (checked, unchecked) lists.

    Only rules that define their own data requirement are considered. A rule counts as checked if it had the required
    data for every member at the end of at least one run.

    Args:
        runs: The runs in the report, oldest first.
        measured: The keys of the graphs that have data. A label is not listed as unchecked if a rule with that label
            uses one of these graphs.
    """
    all_rules = rules_for(runs[-1].end.source)
    rules = [rule for rule in all_rules if rule.can_see is not is_participating and not rule.graphs]
    checked_labels: set[str] = set()
    for facts in _facts_at_ends(runs):
        for rule in rules:
            if all(rule.can_see(facts, node) for node in facts.members):
                checked_labels.add(rule.label)

    # Another rule may detect the same fault from different data.
    covered_labels = {rule.label for rule in all_rules if any(key in measured for key in rule.graph_keys)}
    unchecked_labels = {rule.label for rule in rules} - checked_labels - covered_labels
    return [f"“{label}”" for label in sorted(checked_labels)], [f"“{label}”" for label in sorted(unchecked_labels)]


def _facts_at_ends(runs: Sequence[ReportedRun]) -> Iterator[RuleContext]:
    for state in (run.end for run in runs if run.end.health.members):
        evidence = Evidence(state)
        members = state.health.members
        leadership = find_leadership(evidence)
        yield RuleContext(state, evidence, leadership, members, evaluate_writes(evidence, leadership, members))
