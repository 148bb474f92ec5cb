"""Removes secrets from what a server sends: proxies and error pages often repeat the request."""

import html
import json
import re
from collections import deque
from itertools import groupby
from os.path import commonprefix
from typing import Final
from urllib.parse import quote, quote_plus

from helios_desktop.core.sources.net.failures import detail_of

_MAX_REMEMBERED: Final = 16
"""Pending responses cannot contain an older token than the last 16."""
_MAX_SEARCHED_CHARACTERS: Final = 4_096
"""How much of an error is searched for secrets. Far less is shown."""
_MAX_MATCHED_CHARACTERS: Final = 100_000
"""A server chooses both its tokens and its errors, and can make them match at each position."""
_MIN_CHARACTERS: Final = 4
_MIN_PREFIX_CHARACTERS: Final = 8
"""A matching prefix of this length is hidden, whatever follows it."""
_MIN_TOKEN_CHARACTERS: Final = 16
_CUT_OFF: Final = re.compile(r"\s*(…|\.\.\.|\Z)")
_GO_JSON: Final = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}


class Redactor:
    """Replaces the secrets that it knows with "…", also if they are escaped as in JSON, HTML or a URL."""

    def __init__(self, *secrets: str) -> None:
        """These secrets are always redacted."""
        self._permanent = frozenset[str]().union(*map(_spellings, secrets))
        self._recent: deque[tuple[str, frozenset[str]]] = deque(maxlen=_MAX_REMEMBERED)

    def remember(self, secret: str) -> None:
        """Redact another secret, such as the token from a login, until `_MAX_REMEMBERED` newer ones follow."""
        if all(secret != known for known, _spellings in self._recent):
            self._recent.append((secret, _spellings(secret)))

    def detail(self, text: str) -> str:
        """Return an error text on one short line, without secrets, also if only their beginning is in it."""
        text = text[:_MAX_SEARCHED_CHARACTERS]
        hidden: set[int] = set()
        matched = 0
        for secret in self._all():
            start = -1
            while (start := text.find(secret[:_MIN_CHARACTERS], start + 1)) >= 0:
                length = len(commonprefix([secret, text[start : start + len(secret)]]))  # noqa: RUF071 - no paths
                matched += length
                if matched > _MAX_MATCHED_CHARACTERS:
                    return "…"
                if length >= min(len(secret), _MIN_PREFIX_CHARACTERS) or _CUT_OFF.match(text, start + length):
                    hidden.update(range(start, start + length))
        runs = groupby(range(len(text)), hidden.__contains__)
        return detail_of("".join("…" if is_hidden else "".join(text[at] for at in run) for is_hidden, run in runs))

    def data(self, text: str) -> str:
        """Return a response without long secrets, such as tokens. A short password can be a word of any status."""
        for secret in sorted(self._all(), key=len, reverse=True):
            if len(secret) >= _MIN_TOKEN_CHARACTERS:
                text = text.replace(secret, "…")
        return text

    def _all(self) -> frozenset[str]:
        return self._permanent.union(*(spellings for _secret, spellings in self._recent))


def _spellings(secret: str) -> frozenset[str]:
    """Return the secret as it is, and escaped up to twice: a request in JSON can be quoted in an error in JSON."""
    if not secret:
        return frozenset()
    # A few letters occur in any text, but not in the quotes that they have in a login.
    once = _escaped(secret if len(secret) >= _MIN_CHARACTERS else f'"{secret}"')
    return frozenset(twice for text in once for twice in _escaped(text) if twice)


def _escaped(text: str) -> set[str]:
    in_json, raw = json.dumps(text, ensure_ascii=False)[1:-1], text.encode(errors="replace")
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
