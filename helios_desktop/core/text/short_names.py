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
        self._prefix = common_prefix(short) if len(short) > 1 else ""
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
        `…12-214`. If that is not enough, the end of the name is truncated too.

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

        rest = f"…{short[prefix_length:]}" if prefix_length > 1 else short
        for end in range(len(rest) - 2, 2, -1):
            if fits(cut := f"{rest[:end]}…"):
                return cut
        return rest[:3]


def short_names(names: Iterable[str]) -> ShortNames:
    """Return the `ShortNames` for a cluster's members. Cached, so it is cheap to call on every paint."""
    return _cached(frozenset(names))


_cached: Final = lru_cache(maxsize=64)(ShortNames)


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
