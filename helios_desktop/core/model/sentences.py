"""Builds English sentences from phrases, names and counts."""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

_MAX_NAMES: Final = 4
_MAX_DIGITS: Final = 20


def capitalized(phrase: str, *names: str) -> str:
    """Capitalise the first letter, unless the phrase begins with one of the `names`, such as the member `node1`."""
    return phrase if phrase.startswith(tuple(filter(None, names))) else phrase[:1].upper() + phrase[1:]


def as_sentence(phrase: str, *names: str) -> str:
    """Append a full stop, and capitalise the phrase unless it begins with one of the `names`, such as `node1`."""
    return f"{capitalized(phrase, *names)}."


@lru_cache(maxsize=1_024)
def name_order(name: str) -> tuple[str, str]:
    """Return the key that sorts names by the value of their numbers, so that `node10` comes after `node9`."""
    return re.sub(r"[0-9]+", lambda number: number[0].zfill(_MAX_DIGITS), name), name


def sorted_names(names: Iterable[str]) -> list[str]:
    """Return the names in natural order, so that `node10` comes after `node9`."""
    return sorted(names, key=name_order)


def names_text(names: Sequence[str], conjunction: str = "and") -> str:
    """Return names like `node1`, `node1 and node2` or `node1, node2 and node3`."""
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} {conjunction} {names[-1]}"


def members_text(names: Sequence[str], conjunction: str = "and") -> str:
    """Return up to four names like `names_text`, and more names like `node1, node2, node3 and 2 more`."""
    return names_text(
        names if len(names) <= _MAX_NAMES else [*names[: _MAX_NAMES - 1], f"{len(names) - _MAX_NAMES + 1} more"],
        conjunction,
    )


def plural(count: int, noun: str) -> str:
    """Return `1 event` or `3 events`, for a noun whose plural ends in “s”."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def with_noun(template: str, noun: str) -> str:
    """Return a template with `noun` in place of the word “member”. Call it before any name is filled in."""
    return re.sub(r"\bmember(?=s?\b)", noun, template)
