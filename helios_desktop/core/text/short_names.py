"""Abbreviate long member names such as `ip-10-0-12-214.eu-west-1.compute.internal` for display.

Commands, tooltips and exported data keep the full names.
"""

import re
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final

_NUMERIC_END: Final = re.compile(r"\.\d+(:\d+)?$")
"""Pattern for names that end in a dot, a number and an optional port, such as `10.0.0.1:2379`.

The dots in these names belong to an IP address or a version number, so there is no domain to strip.
"""


class ShortNames:
    """Abbreviator that strips the common domain from a cluster's member names.

    Args:
        names: The full names of all members.

    Attributes:
        domain: The stripped domain, such as `eu-west-1.compute.internal`, or "" if there is none.
    """

    def __init__(self, names: frozenset[str]) -> None:
        self.domain = _shared_domain(names)
        self._suffix = f".{self.domain}" if self.domain else ""
        short = [self.of(name) for name in names]
        self._short = short
        self._prefix = common_prefix(short) if len(short) > 1 else ""
        self._reversed_ending = common_prefix([name[::-1] for name in short]) if len(short) > 1 else ""
        self._in_text = re.compile(rf"(?<=[\w-]){re.escape(self._suffix)}(?![\w-]|\.\w)")

    @property
    def label(self) -> str:
        """The common domain as a display label, such as `*.eu-west-1.compute.internal`, or "" if there is none."""
        return f"*{self._suffix}" if self.domain else ""

    def of(self, name: str) -> str:
        """Return `name` without the common domain, or unchanged if it does not end in that domain.

        The name need not belong to a current member.
        """
        return name.removesuffix(self._suffix) or name

    def shorten(self, text: str) -> str:
        """Abbreviate all member names in `text`. Do not use this on commands, which need the full names."""
        return self._in_text.sub("", text) if self.domain else text

    def fit(self, name: str, fits: Callable[[str], bool]) -> str:
        """Return the name without the common domain, truncated with "…" if it is still too long.

        The prefix that all members share is truncated first, so that the distinguishing part stays visible, as in
        `…12-214`. The ending that they share is next, and then the middle of the rest, as in `…a-met…er-01`.

        Args:
            name: The member's full name.
            fits: Returns whether a text fits the available space. If nothing fits, up to three characters are returned
                anyway.
        """
        short = self.of(name)
        if fits(short):
            return short

        prefix_length = len(common_prefix([self._prefix, short[:-1]]))
        for start in range(2, prefix_length + 1):
            if fits(cut := f"…{short[start:]}"):
                return cut

        # An ellipsis in place of a single character saves nothing.
        start = prefix_length if prefix_length > 1 else 0
        before = "…" if start else ""
        ending_length = len(common_prefix([self._reversed_ending, short[start + 1 :][::-1]]))
        for length in range(2, ending_length + 1):
            if fits(cut := f"{before}{short[start:-length]}…"):
                return cut

        end_length = ending_length if ending_length > 1 else 0
        after = "…" if end_length else ""
        rest = short[start : len(short) - end_length]
        others = [other[start : len(other) - end_length] for other in self._short if other != short]
        best = rest if len(rest) <= 3 else _without_middle(rest, 2, others)
        for length in range(2, len(rest) - 1):
            cut = before + _without_middle(rest, length, others) + after
            if not fits(cut):
                break
            best = cut
        return best


def short_names(names: Iterable[str]) -> ShortNames:
    """Return the `ShortNames` for a cluster's members. Cached, so it is cheap to call on every paint."""
    return _cached(frozenset(names))


_cached: Final = lru_cache(maxsize=64)(ShortNames)


def _without_middle(name: str, length: int, others: Sequence[str]) -> str:
    """Keep `length` characters from the ends of `name`, split as evenly as possible while no other name matches."""

    def rank(ends: tuple[str, str]) -> tuple[int, int]:
        head, tail = ends
        matches = sum(other.startswith(head) and other.endswith(tail) for other in others)
        return matches, abs(len(head) - len(tail))

    splits = ((name[:count], name[len(name) - length + count :]) for count in range(length + 1))
    return "…".join(min(splits, key=rank))


def _shared_domain(names: frozenset[str]) -> str:
    if not names or any(_NUMERIC_END.search(name) for name in names):
        return ""
    shared: list[str] = []
    for labels in zip(*(reversed(name.split(".")[1:]) for name in names), strict=False):
        if len(set(labels)) > 1:
            break
        shared.insert(0, labels[0])
    return ".".join(shared)


def common_prefix(texts: Sequence[str]) -> str:
    """Return the longest common prefix of a non-empty sequence of strings."""
    # All other strings sort between these two, so they share the same prefix.
    first = min(texts)
    last = max(texts)
    for index, letter in enumerate(first):
        if letter != last[index]:
            return first[:index]
    return first
