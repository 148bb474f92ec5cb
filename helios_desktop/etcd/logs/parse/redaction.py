"""Removes the secrets from a log line: keys, values, passwords and tokens. Pure."""

import re
from functools import lru_cache
from typing import Final

from helios_desktop.etcd.logs.parse.messages import FIELDS, Fields

MAX_TEXT: Final = 600
_MAX_ITEMS: Final = 16
_MAX_PER_LINE: Final = 2500
"""This is the limit for the characters of all fields, each of which counts as at least `_FIELD_SIZE`."""
_FIELD_SIZE: Final = 50

# Kubernetes' second segment is the type of the resource. Elsewhere it can be a user or a token.
_PREFIX: Final = re.compile(
    r"/(?:registry|kubernetes\.io|openshift\.io)/[a-z][a-z0-9.-]{0,47}(?=/|$)|/?[A-Za-z][A-Za-z_.-]{0,23}(?:\d[a-z]?)?(?=/)"
)
_KEY: Final = re.compile(r'\bkey:"([^"]{0,100})')
_RESPONSE: Final = re.compile(r"(?:range_response_count:\d{1,18} )?size:(\d{1,18})")

_PLAIN: Final = re.compile(r"[\w.µ-]{0,16}|[\d.:]{0,21}|[\d.]{1,20}[mµn]?s")
_REPLACEMENTS: Final = tuple(
    (re.compile(pattern), replacement)
    for pattern, replacement in (
        # The few texts of etcd in which a key or a user follows without quotes.
        (r"(?s)(keyIndex |existing key |existingMaxKey: |request to user ).*", r"\1…"),
        (r"(?s)((?:for|such) user:? |(?:user|token|password): |Key (?:not found|already exists) ).*", r"\1…"),
        (r"(?s)(\b1\d\d: [A-Z][a-z ]+(?=\()|Authorization: |\b(?:User|Role|(?:duplicate|ungranted) role) ).*", r"\1…"),
        # A log service can lose the backslashes in a request. Then the quotes no longer enclose its keys.
        (r'(?s)\b(key|value|range_end):".*', r"\1:…"),
        (r"""(?<!\w)'(?!--)[^'"]*'""", "'…'"),
        (r"://(?:(?!://)\S)*@", "://"),
        # The path of a discovery URL is its token.
        (r'(\bhttps?://[^\s/?#",]*)[/?#][^\s",]*', r"\1"),
        (r'("(?:https?://[^\s"]*|[\d.]{7,15})")|"(?:[^"\\]|\\.)*"?', lambda found: found[1] or '"…"'),
        (
            r"(?i)((?:password|passwd|token|secret|value|key|user(?:name)?|ETCD_)\w{0,20}(?:=|:(?! ))|bearer )\S+",
            r"\1…",
        ),
        (r"(?<![\w/])/(?:registry|kubernetes\.io|openshift\.io)/\S+", lambda found: key_prefix(found[0])),
        # Keys as bbolt and Go print them, etcd's simple tokens, and whatever else is long and looks random.
        (r"\(hex\) ?\w+|\[\d+(?: \d+){2,}\]?|\b[A-Za-z]{16}\.\d+|(?=[A-Za-z+=]*\d)[A-Za-z0-9+=]{21,}[\w.+=-]*", "…"),
    )
)


def key_prefix(key: str) -> str:
    """Return the first segment of a key, or Kubernetes' first two, such as "/registry/pods".

    Returns "" for a key without a slash, and for one whose first segment does not look like a word.
    """
    found = _PREFIX.match(key)
    return found[0] if found else ""


def scrubbed(text: str) -> str:
    """Return a text of bounded length on one line, without what could be a secret or control a terminal."""
    if len(text) > MAX_TEXT:
        # A word that is cut could no longer be recognised as a secret.
        text = text[: max(text.rfind(" ", 0, MAX_TEXT), text.rfind(",", 0, MAX_TEXT), 0)] + "…"
    return _scrubbed(text)


@lru_cache(maxsize=4096)
def _scrubbed(text: str) -> str:
    if _PLAIN.fullmatch(text):
        return text
    for pattern, replacement in _REPLACEMENTS:
        text = pattern.sub(replacement, text)
    return safe_text(text)


def safe_text(text: str) -> str:
    """Return the text with a space for each character that is not printable."""
    if text.isprintable():
        return text
    return "".join(character if character.isprintable() else " " for character in text)


def kept_fields(fields: Fields) -> dict[str, str | int | float]:
    """Return what may be kept of the fields of a line."""
    kept: dict[str, str | int | float] = {}
    room = _MAX_PER_LINE
    for name, value in fields.items():
        if name not in FIELDS or room <= 0:
            continue
        if isinstance(value, str):
            kept[name] = scrubbed(value)
        elif isinstance(value, bool):
            kept[name] = str(value).lower()
        elif isinstance(value, (int, float)) and abs(value) < 2**63:
            kept[name] = value
        elif isinstance(value, list):
            kept[name] = ",".join(scrubbed(str(item)) for item in value[:_MAX_ITEMS])[:MAX_TEXT]
        else:
            continue
        room -= max(len(str(kept[name])), _FIELD_SIZE)

    request = fields.get("request") or fields.get("request content")
    key = _KEY.search(request) if isinstance(request, str) else None
    if key and (prefix := key_prefix(key[1])):
        kept["key"] = prefix
    if response := _RESPONSE.fullmatch(str(fields.get("response", ""))):
        kept["response size"] = int(response[1])
    return kept
