"""Text helpers for capitalisation, pluralisation and lists of names."""

import re
from collections.abc import Sequence
from typing import Final

_MAX_NAMES: Final = 4
MAX_NODES: Final = 3
"""Number of nodes that a sentence about faults may name."""


def capitalized(phrase: str, *names: str) -> str:
    """Capitalise the first letter of `phrase`.

    A phrase that starts with one of `names` is returned unchanged, so that a name like `node1` keeps its case.
    """
    return phrase if phrase.startswith(tuple(filter(None, names))) else phrase[:1].upper() + phrase[1:]


def as_sentence(phrase: str, *names: str) -> str:
    """Capitalise `phrase` and append a full stop.

    If the phrase starts with one of `names`, such as `node1`, that name keeps its case.
    """
    return f"{capitalized(phrase, *names)}."


def names_text(names: Sequence[str], conjunction: str = "and") -> str:
    """Join names into a list such as `node1`, `node1 and node2` or `node1, node2 and node3`."""
    if len(names) < 2:
        return "".join(names)
    return f"{', '.join(names[:-1])} {conjunction} {names[-1]}"


def members_text(names: Sequence[str], limit: int = _MAX_NAMES) -> str:
    """Join names into an English list, abbreviating more than `limit` as `node1, node2, node3 and 2 more`."""
    if len(names) <= limit:
        return names_text(names)
    shown = names[: min(MAX_NODES, len(names) - 2)]
    return names_text([*shown, f"{len(names) - len(shown)} more"])


def plural(count: int, noun: str) -> str:
    """Format a count with a regularly pluralised noun, such as `1 event` or `3 events`."""
    return f"{count} {noun}" if count == 1 else f"{count} {noun}s"


def with_noun(template: str, noun: str) -> str:
    """Replace the word “member” in a message template with `noun`, such as “node”. “members” then becomes “nodes”.

    Call this before inserting any names. Otherwise, a name such as `member-1` would be changed too. The Raft term
    “member list” is kept.
    """
    return re.sub(r"\bmember(?=s?\b)(?! list)", noun, template)
