"""Builds English sentences from phrases, names and counts."""

import re
from collections.abc import Collection, Sequence
from typing import Final

_MAX_NAMES: Final = 4
_IRREGULAR: Final = {
    "applies": "applied",
    "apply": "applied",
    "are": "were",
    "can": "could",
    "cannot": "could not",
    "commits": "committed",
    "do": "did",
    "does": "did",
    "get": "got",
    "gets": "got",
    "goes": "went",
    "has": "had",
    "have": "had",
    "is": "was",
    "keep": "kept",
    "keeps": "kept",
    "lead": "led",
    "leads": "led",
    "run": "ran",
    "runs": "ran",
    "says": "said",
    "send": "sent",
    "sends": "sent",
    "spend": "spent",
    "spends": "spent",
    "take": "took",
    "takes": "took",
    "will": "would",
}
_REGULAR: Final = (
    *("arrive", "belong", "claim", "complete", "differ", "disagree", "explain", "fail", "miss", "need", "refuse"),
    *("report", "respond", "use", "wait", "work", "receive", "exist", "expire", "reach"),
    *("block", "force", "interrupt", "look", "lack", "serve"),
)
_PAST: Final = _IRREGULAR | {
    verb + ending: verb.removesuffix("e") + "ed"
    for verb in _REGULAR
    for ending in ("", "es" if verb.endswith(("s", "ch")) else "s")
}
"""The verbs that findings use in the present tense. None of them may be used as a noun there."""
_VERB: Final = re.compile(
    r"(?<![^ ])(?<!\bnot )(?<!\bto )(?<!\bcan )(?<!\bcannot )(?<!\bmay )"
    r"(?<!\bwould )(?<!\bbackend )[a-z]+(?=[,.:]?(?: |$))"
)


def as_sentence(phrase: str, name: str = "") -> str:
    """Return a phrase as a sentence. If it begins with `name`, that keeps its first letter."""
    return (phrase if name and phrase.startswith(name) else phrase[:1].upper() + phrase[1:]) + "."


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


def in_past_tense(text: str, names: Collection[str] = ()) -> str:
    """Return what a rule has found, such as `node1 refuses connections.`, in the past tense.

    `names` stay, and so does all from the first quotation on.
    """
    own, mark, quoted = text.partition("“")
    return _VERB.sub(lambda word: word[0] if word[0] in names else _PAST.get(word[0], word[0]), own) + mark + quoted
