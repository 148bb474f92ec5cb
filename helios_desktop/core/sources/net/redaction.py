"""Removes secrets from what a server sends: proxies and error pages often repeat the request."""

import html
import json
import re
from collections.abc import Collection, Mapping
from typing import Final
from urllib.parse import quote, quote_plus

import msgspec

from helios_desktop.core.model.short_names import common_prefix
from helios_desktop.core.sources.net.failures import detail_of
from helios_protocol.json_codec import decode_as
from helios_protocol.messages import Malformed

_MAX_REMEMBERED: Final = 16
"""Pending responses cannot contain an older token than the last 16."""
_MAX_SEARCHED_CHARACTERS: Final = 4_096
"""This much of an error is searched for secrets. Far less is shown."""
_MAX_KEPT_CHARACTERS: Final = 65_536
"""This much is kept of a message whose strings must be searched one by one."""
_MAX_FIELDS: Final = 16
"""This many fields of ordinary data are searched for short secrets."""
_MAX_MATCHED_CHARACTERS: Final = 100_000
"""A server chooses both its tokens and its errors, and can make them match at each position."""
_MIN_CHARACTERS: Final = 4
_MIN_PREFIX_CHARACTERS: Final = 8
"""A matching prefix of this length is hidden, whatever follows it."""
_MIN_TOKEN_CHARACTERS: Final = 16
_KEY: Final = re.compile(r"[\w+/]{16}|[0-9a-f]{12}")
_CUT_OFF: Final = re.compile(r"\s*(…|\.\.\.)")
_WORD_START: Final = re.compile(r"(?<![^\W_])|(?<=%\w\w)|(?<=\\\w)|(?<=\\u\w{4})")
_STRING: Final = r'"(?:[^"\\]++|\\.)*+"'
_STRINGS: Final = re.compile(_STRING)
_TELLING_FIELDS: Final = re.compile(
    rf'((?:errors?|message|reason|password|token|secret)"\s*+:[\s\[]*+)({_STRING}(?:\s*+,\s*+{_STRING}(?!\s*:))*+)',
    re.IGNORECASE,
)
"""In these JSON fields, a server reports an error or repeats a login. A match has the name's end and the strings."""
_GO_JSON: Final = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}


class Redactor:
    """Replaces the secrets that it knows with "…", also if they are escaped as in JSON, HTML or a URL."""

    def __init__(self, *secrets: str) -> None:
        """These secrets are always redacted."""
        self._permanent = frozenset[str]().union(*map(_spellings, secrets))
        self._recent: dict[str, frozenset[str]] = {}
        self._cookies = frozenset[str]()
        self._cookie_values = frozenset[str]()
        self._all = sorted(self._permanent, key=len, reverse=True)

    def remember(self, secret: str) -> None:
        """Add a secret to redact, such as the token from a login. Only the 16 most recently added are kept."""
        self._recent[secret] = self._recent.pop(secret, frozenset()) or _spellings(secret)
        if len(self._recent) > _MAX_REMEMBERED:
            del self._recent[next(iter(self._recent))]
        self._collect()

    def set_cookies(self, cookies: Mapping[str, str]) -> None:
        """Replace the cookies to redact, given as values by name.

        A value without its `name=` is redacted only if it looks like a random key, and not in ordinary data, because a
        load balancer's cookie can be the name of a node.
        """
        pairs = (f"{name}={value}" for name, value in cookies.items())
        self._cookie_values = frozenset[str]().union(*map(_spellings, filter(_KEY.search, cookies.values())))
        self._cookies = self._cookie_values.union(*map(_spellings, pairs))
        self._collect()

    def _collect(self) -> None:
        self._all = sorted(self._permanent.union(self._cookies, *self._recent.values()), key=len, reverse=True)

    def finds_secret(self, text: str) -> bool:
        """Return whether the text may contain a secret, or the beginning of one."""
        return self._hide(text) != text

    def detail(self, text: str) -> str:
        """Return an error text on one short line, without secrets, also if only their beginning is in it."""
        # Its end may be where the server has cut it off.
        return detail_of(self._hide(text[:_MAX_SEARCHED_CHARACTERS] + " …").removesuffix(" …"))

    def error(self, text: str, kept: Collection[str | None] = ()) -> str:
        """Redact secrets of any length in an error, or in a message that was not understood, and return the result.

        Args:
            text: Plain text or JSON. JSON remains valid, unless it is very long and so is truncated.
            kept: JSON strings to leave unchanged, even if they contain a secret.
        """
        if not self.finds_secret(text):
            return text
        if len(text) > _MAX_KEPT_CHARACTERS:
            return self._hide(text[:_MAX_KEPT_CHARACTERS] + "…")
        if isinstance(decode_as(msgspec.Raw, text), Malformed):
            return self._hide(text)
        return self._hide_in_strings(text, kept)

    def data(self, text: str) -> str:
        """Return the JSON text of an ordinary message with its secrets replaced by "…". For an error, use `error`.

        Secrets of 16 or more characters are replaced everywhere. Shorter secrets are replaced only in fields such as
        "error", "message" and "password", because a short password can also be a node's name.
        """
        if not self.finds_secret(text):
            return text
        names = self._cookie_values.difference(self._permanent, *self._recent.values())
        for secret in self._all:
            if len(secret) >= _MIN_TOKEN_CHARACTERS and secret not in names:
                text = text.replace(secret, "…")
        return _TELLING_FIELDS.sub(lambda field: field[1] + self._hide_in_strings(field[2]), text, count=_MAX_FIELDS)

    def _hide_in_strings(self, text: str, kept: Collection[str | None] = ()) -> str:
        def hide(found: re.Match[str]) -> str:
            string = decode_as(str, found[0])
            if isinstance(string, Malformed):
                return self._hide(found[0])
            hidden = string if string in kept else self._hide(string)
            return found[0] if hidden == string else json.dumps(hidden, ensure_ascii=False)

        # The limit on matches must hold for all strings together.
        is_searchable = len(text) <= _MAX_KEPT_CHARACTERS and self._hide(text) != "…"
        return _STRINGS.sub(hide, text) if is_searchable else '"…"'

    def _hide(self, text: str) -> str:
        spans: list[tuple[int, int]] = []
        matched = 0
        for secret in self._all:
            start = -1
            while (start := text.find(secret[:_MIN_CHARACTERS], start + 1)) >= 0:
                length = len(common_prefix([secret, text[start : start + len(secret)]]))
                matched += length
                if matched > _MAX_MATCHED_CHARACTERS:
                    return "…"
                if _is_secret(secret, text, start, start + length):
                    spans.append((start, start + length))
        parts: list[str] = []
        shown = 0
        for start, end in sorted(spans):
            if start > shown or not parts:
                parts += [text[shown:start], "…"]
            shown = max(shown, end)
        return "".join(parts) + text[shown:]


def _is_secret(secret: str, text: str, start: int, end: int) -> bool:
    """Return whether this part of the text, with which the secret begins, is more than a chance match."""
    if end - start >= _MIN_PREFIX_CHARACTERS:
        return True
    if end - start < len(secret):
        return _CUT_OFF.match(text, end) is not None
    # "node1" is not in "node10", and a few letters end many words.
    is_word_start = len(secret) >= _MIN_CHARACTERS or _WORD_START.match(text, start) is not None
    return is_word_start and not text[end : end + 1].isalnum()


def _spellings(secret: str) -> frozenset[str]:
    """Return the secret as it is, and escaped up to twice: a request in JSON can be quoted in an error in JSON."""
    if not secret:
        return frozenset()
    return frozenset(twice for text in _escaped(secret) for twice in _escaped(text) if twice)


def _escaped(text: str) -> set[str]:
    in_json = json.dumps(text, ensure_ascii=False)[1:-1]
    raw = text.encode(errors="replace")
    return {
        text,
        " ".join(text.split()),
        in_json,
        in_json.translate(_GO_JSON),
        in_json.replace("/", "\\/"),
        json.dumps(text)[1:-1],
        repr(raw)[2:-1],
        html.escape(text),
        html.escape(text).replace("&quot;", "&#34;").replace("&#x27;", "&#39;"),
        quote(raw),
        quote_plus(raw),
    }
