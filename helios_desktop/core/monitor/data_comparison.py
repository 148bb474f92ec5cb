"""Compares the data of all members, as often as it takes to get a result that can be trusted."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from itertools import chain
from typing import Final

from helios_desktop.core.cluster.health.data_comparison import ComparedData, comparisons
from helios_desktop.core.cluster.rules import procedures
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.sentences import names_text
from helios_desktop.core.sources.net.failures import CallError
from helios_desktop.core.sources.source import ComparingSession

MAX_COMPARISONS: Final = 4
"""A difference needs two, and a compaction can spoil one. Each of them costs every member a read of its database."""


@dataclass(frozen=True)
class ComparisonResult:
    """What the user reads, in the terminal and in the window.

    compared:     None unless at least two members were compared
    not_compared: the reason for each other member
    """

    compared: ComparedData | None
    not_compared: Mapping[str, str]

    @property
    def is_same(self) -> bool:
        """Whether all members were compared, and have the same data."""
        return self.compared is not None and len(self.compared.groups) == 1 and not self.not_compared

    @property
    def lines(self) -> list[str]:
        """The result, who was not compared and why, and what to do, as sentences."""
        no_result = "No result: fewer than two members could be compared."
        lines = [no_result if self.compared is None else self.compared.text]
        for node, reason in self.not_compared.items():
            lines.append(f"{node} was not compared: {reason}.")
        if self.compared is not None and len(self.compared.groups) > 1:
            lines.append(self._advice(self.compared))
        return lines

    def _advice(self, compared: ComparedData) -> str:
        if not compared.is_confirmed:
            return "Change nothing, and compare again."
        largest, *others = compared.groups
        different = list(chain.from_iterable(others))
        if len(largest) <= len(different) + len(self.not_compared):
            return (
                "A second comparison confirmed that. Back up the data of all members, and delete nothing: "
                "no majority has the same data, so it is unknown whose data is right."
            )
        return (
            "A second comparison confirmed that. Back up the data of all members. Then make sure that the leader is "
            f"one of {names_text(largest)}, and replace {names_text(different)}: "
            f"one member at a time, as described at {procedures.REPAIR_DATA}"
        )


async def compare_data(
    sessions: Mapping[str, ComparingSession], get_state: Callable[[], ClusterState]
) -> ComparisonResult:
    """Compare the members of these sessions, which are by member. Repeat that after a difference or a compaction.

    get_state: returns the state with everything that the sessions have observed so far
    """
    number = max(comparisons(get_state()), default=0)
    for _attempt in range(MAX_COMPARISONS):
        number += 1
        errors = await _read_hashes(sessions, number)
        compared = comparisons(get_state()).get(number)
        if compared is None or compared.is_confirmed or not (compared.incomparable or len(compared.groups) > 1):
            break
    reasons = dict.fromkeys(sorted(get_state().members), "not connected")
    reasons |= dict.fromkeys(sessions, "its response is not a hash") | errors
    if compared is None:
        return ComparisonResult(None, reasons)
    reasons |= dict.fromkeys(compared.incomparable, "the history was compacted between its hash and the others")
    if not (compared.groups or compared.incomparable):
        only = get_state().observers[compared.evidence.observation.observer].node or ""
        reasons[only] = "no other member has sent a hash"
    for node in chain.from_iterable(compared.groups):
        reasons.pop(node, None)
    return ComparisonResult(compared if compared.groups else None, reasons)


async def _read_hashes(sessions: Mapping[str, ComparingSession], number: int) -> dict[str, str]:
    """Request the hash of the latest common revision from one member at a time. Return the errors by member."""
    revisions, errors = {}, {}
    for node, session in sessions.items():
        try:
            revisions[node] = await session.read_revision()
        except CallError as error:
            errors[node] = error.failure.detail
    for node in revisions:
        try:
            await sessions[node].read_data_hash(min(revisions.values()), number)
        except CallError as error:
            errors[node] = error.failure.detail
    return errors
