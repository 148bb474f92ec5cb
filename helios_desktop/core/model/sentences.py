"""Builds English sentences from phrases, names and counts."""

from collections.abc import Sequence
from typing import Final

_MAX_NAMES: Final = 4


def as_sentence(phrase: str, *names: str) -> str:
    """Return a phrase as a sentence. A name at its beginning keeps its first letter."""
    return (phrase if phrase.startswith(tuple(filter(None, names))) else phrase[:1].upper() + phrase[1:]) + "."


def names_text(names: Sequence[str], conjunction: str = "and") -> str:
    """Return names like `node1`, `node1 and node2` or `node1, node2 and node3`."""
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} {conjunction} {names[-1]}"


def members_text(names: Sequence[str], conjunction: str = "and") -> str:
    """Return the names of members, or of the first ones if there are too many for a sentence."""
    return names_text(
        names if len(names) <= _MAX_NAMES else [*names[: _MAX_NAMES - 1], f"{len(names) - _MAX_NAMES + 1} more"],
        conjunction,
    )


def plural(count: int, noun: str) -> str:
    """Return `1 event` or `3 events`, for a noun whose plural ends in “s”."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"
