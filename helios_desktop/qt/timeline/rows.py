"""The events of a list by number, and how repeats are grouped into rows."""

from enum import IntEnum
from typing import Final

import numpy as np
import numpy.typing as npt

Numbers = npt.NDArray[np.int64]
Repeats = npt.NDArray[np.bool_]

Kinds = npt.NDArray[np.uint8]

_NONE: Final[Numbers] = np.empty(0, dtype=np.int64)
_NO_KINDS: Final[Kinds] = np.empty(0, dtype=np.uint8)


class _Relation(IntEnum):
    """How an event relates to the one before it."""

    DIFFERENT = 0
    GROUPED = 1  # both are in one row
    EXPANDED = 2  # a repeat with its own row


class Rows:
    """Immutable. The numbers ascend. A row is one event, or a run of repeats, of which it shows the last.

    numbers: all events, also those that share a row
    """

    def __init__(self, numbers: Numbers = _NONE, kinds: Kinds = _NO_KINDS) -> None:
        if len(kinds) and kinds[0] != _Relation.DIFFERENT:
            kinds = kinds.copy()
            kinds[0] = _Relation.DIFFERENT
        self.numbers = numbers
        self._kinds = kinds
        self._ends = np.flatnonzero(np.append(kinds[1:] != _Relation.GROUPED, True)) if len(kinds) else _NONE

    def __len__(self) -> int:
        """Return the number of rows."""
        return len(self._ends)

    def number_at(self, row: int) -> int:
        """Return the event that a row shows, the last of its run. Raises IndexError."""
        return int(self.numbers[self._ends[row]])

    def run_at(self, row: int) -> Numbers:
        """Return all events of a row, oldest first."""
        return self.numbers[self._begin(row) : self._ends[row] + 1]

    def row_of(self, number: int) -> int | None:
        """Return the row of an event; None if it is not in the list."""
        at = int(np.searchsorted(self.numbers, number))
        if at == len(self.numbers) or self.numbers[at] != number:
            return None
        return int(np.searchsorted(self._ends, at))

    def row_from(self, number: int) -> int:
        """Return the first row with this event or a later one; the number of rows if there is none."""
        at = int(np.searchsorted(self.numbers, number))
        return int(np.searchsorted(self._ends, at))

    def appended(self, numbers: Numbers, repeats: Repeats) -> "Rows":
        """Return the rows with later events. `repeats[0]` compares the first of them with the last one so far."""
        added = repeats.astype(np.uint8)
        if len(added) and len(self._kinds) and self._kinds[-1] == _Relation.EXPANDED:
            others = np.flatnonzero(~repeats)
            added[: others[0] if len(others) else len(added)] = _Relation.EXPANDED
        return Rows(np.concatenate((self.numbers, numbers)), np.concatenate((self._kinds, added)))

    def prepended(self, numbers: Numbers, repeats: Repeats, *, repeats_last: bool) -> "Rows":
        """Return the rows with earlier events. `repeats_last`: the first event so far repeats the last of them."""
        known = self._kinds
        if len(known) and repeats_last:
            known = known.copy()
            is_shown = len(known) > 1 and known[1] == _Relation.EXPANDED
            known[0] = _Relation.EXPANDED if is_shown else _Relation.GROUPED
        return Rows(np.concatenate((numbers, self.numbers)), np.concatenate((repeats.astype(np.uint8), known)))

    def without_before(self, number: int) -> "Rows":
        """Return the rows without events below a number."""
        at = int(np.searchsorted(self.numbers, number))
        return Rows(self.numbers[at:].copy(), self._kinds[at:].copy())

    def without_from(self, number: int) -> "Rows":
        """Return the rows without events from a number on."""
        at = int(np.searchsorted(self.numbers, number))
        return Rows(self.numbers[:at].copy(), self._kinds[:at].copy())

    def expanded(self, row: int) -> "Rows":
        """Return the rows with a row for each event of this one."""
        changed = self._kinds.copy()
        changed[self._begin(row) + 1 : self._ends[row] + 1] = _Relation.EXPANDED
        return Rows(self.numbers, changed)

    def collapsed(self, row: int) -> "Rows":
        """Return the rows with the run of this row grouped again."""
        first, last = self._run(row)
        changed = self._kinds.copy()
        changed[first + 1 : last + 1] = _Relation.GROUPED
        return Rows(self.numbers, changed)

    def first_of_run(self, row: int) -> int:
        """Return the first row of an expanded run; the row itself if it has no repeats."""
        return int(np.searchsorted(self._ends, self._run(row)[0]))

    def is_expanded(self, row: int) -> bool:
        """Return whether a row belongs to an expanded run."""
        first, last = self._run(row)
        return bool((self._kinds[first + 1 : last + 1] == _Relation.EXPANDED).any())

    def _run(self, row: int) -> tuple[int, int]:
        first = last = int(self._ends[row])
        while self._kinds[first] != _Relation.DIFFERENT:
            first -= 1
        while last + 1 < len(self._kinds) and self._kinds[last + 1] != _Relation.DIFFERENT:
            last += 1
        return first, last

    def _begin(self, row: int) -> int:
        # A negative row would be counted from the end.
        return int(self._ends[row - 1]) + 1 if row > 0 else 0
