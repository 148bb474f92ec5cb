"""Builds English sentences from phrases, names and counts."""

from collections.abc import Sequence


def as_sentence(phrase: str, name: str = "") -> str:
    """Return a phrase as a sentence. If it begins with `name`, that keeps its first letter."""
    return (phrase if name and phrase.startswith(name) else phrase[:1].upper() + phrase[1:]) + "."


def names_text(names: Sequence[str]) -> str:
    """Return names like `node1`, `node1 and node2` or `node1, node2 and node3`."""
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} and {names[-1]}"


def plural(count: int, noun: str) -> str:
    """Return `1 event` or `3 events`, for a noun whose plural ends in “s”."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"
