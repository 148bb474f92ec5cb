"""Detect data divergence by comparing members' hashes. A mismatch must occur twice in a row to be confirmed."""

from itertools import chain
from typing import NamedTuple

from helios_desktop.core.cluster.observer_state import observers_by_node
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.member_report import DataHash, Sourced
from helios_desktop.core.text.sentences import names_text
from helios_protocol.sorting import sorted_names


class ComparedData(NamedTuple):
    """The result of one comparison of the members' data hashes.

    Attributes:
        groups: Members grouped by hash, largest group first. Empty if fewer than two hashes were comparable.
        incomparable: Members whose hash covers a different revision range because of compaction.
        is_confirmed: Whether the hashes differ and the previous comparison produced the same groups.
        evidence: The most recently received of the comparable hashes, with the observation that it came from.
    """

    groups: tuple[tuple[str, ...], ...]
    incomparable: tuple[str, ...]
    is_confirmed: bool
    evidence: Sourced[DataHash]

    @property
    def revision(self) -> int:
        """The revision at which the data was compared."""
        return self.evidence.value.revision

    @property
    def text(self) -> str:
        """User-facing description, such as `The data on n1 and n2 is the same at revision 42.`.

        Raises:
            ValueError: Fewer than two hashes were comparable.
        """
        largest, *others = self.groups
        revision = self.revision
        names = names_text(sorted_names(chain.from_iterable(self.groups)))
        if not others:
            return f"The data on {names} is the same at revision {revision}."
        if not self.is_confirmed:
            return f"The hashes on {names} differed at revision {revision}, but no second comparison confirmed that."
        if len(others[0]) == len(largest):
            return f"The data on {names} differs at revision {revision}."
        minority = names_text(list(chain.from_iterable(others)))
        return f"The data on {minority} differs from the data on {names_text(largest)} at revision {revision}."


def comparisons(state: ClusterState) -> dict[int, ComparedData]:
    """Return the recent comparisons of the members' data hashes, keyed by sequence number, oldest first.

    The last comparison may still lack the hashes of some members.
    """
    hashes: dict[int, dict[str, Sourced[DataHash]]] = {}
    for node, observer in sorted(observers_by_node(state.observers.values()).items()):
        for data_hash in observer.report.data_hashes:
            hashes.setdefault(data_hash.value.comparison, {})[node] = data_hash

    results: dict[int, ComparedData] = {}
    groups_before: tuple[tuple[str, ...], ...] = ()
    for number in sorted(hashes):
        results[number] = _compare(hashes[number], groups_before)
        groups_before = results[number].groups or groups_before
    return results


def confirmed_difference(state: ClusterState) -> ComparedData | None:
    """Return the latest comparison that confirmed diverged data, or None if there is no unresolved divergence.

    A divergence is confirmed when the members' hashes differ in the same way twice in a row. It is resolved when a
    later comparison finds all hashes equal. That comparison must include a member from each side of the divergence.
    """
    difference = None
    for comparison in comparisons(state).values():
        if comparison.is_confirmed:
            difference = comparison
        elif difference is not None and len(comparison.groups) == 1:
            equal_nodes = set(comparison.groups[0])
            if not any(equal_nodes.isdisjoint(side) for side in difference.groups):
                difference = None
    return difference


def _compare(hashes: dict[str, Sourced[DataHash]], groups_before: tuple[tuple[str, ...], ...]) -> ComparedData:
    by_range: dict[tuple[int, str], list[str]] = {}
    for node, data_hash in hashes.items():
        by_range.setdefault((data_hash.value.revision, data_hash.value.compact_revision), []).append(node)
    comparable = max(by_range.values(), key=len)
    latest = max((hashes[node] for node in comparable), key=lambda data_hash: data_hash.at_ns)
    if len(comparable) < 2:
        return ComparedData((), tuple(hashes) if len(hashes) > 1 else (), is_confirmed=False, evidence=latest)

    by_hash: dict[str, list[str]] = {}
    for node in comparable:
        by_hash.setdefault(hashes[node].value.hash, []).append(node)
    groups = tuple(map(tuple, sorted(by_hash.values(), key=len, reverse=True)))
    incomparable = tuple(node for node in hashes if node not in comparable)
    return ComparedData(groups, incomparable, len(groups) > 1 and groups == groups_before, latest)
