"""Redact secrets from server responses, since proxies and error pages often echo the request."""

import html
import json
import re
from collections.abc import Collection, Mapping
from typing import Final
from urllib.parse import quote, quote_plus

import msgspec

from helios_desktop.core.sources.net.failures import detail_of
from helios_desktop.core.text.short_names import common_prefix
from helios_protocol.json_codec import decode_as
from helios_protocol.messages import Malformed

_MAX_REMEMBERED: Final = 16
"""Number of recently added secrets to redact. Older tokens can no longer appear in a response."""
_MAX_SEARCHED_CHARACTERS: Final = 4_096
"""Number of leading characters of an error message to scan for secrets. The rest is never displayed."""
_MAX_KEPT_CHARACTERS: Final = 65_536
"""Maximum length of JSON text whose strings are redacted individually, which preserves its structure.

If a secret is found, a longer error message is truncated to this length and redacted as plain text. In a non-error
message, a sensitive field with a longer value is replaced entirely by "…".
"""
_MAX_FIELDS: Final = 16
"""Maximum number of sensitive JSON fields, such as "message" or "token", to redact in one non-error message.

Further fields are treated like the rest of the message, where only long secrets are redacted.
"""
_MAX_MATCHED_CHARACTERS: Final = 100_000
"""Maximum total length of all full and partial secret matches in one text.

A malicious server can craft a token and an error message that match at every position. To bound CPU time, the search
stops beyond this limit, and the whole text is replaced by "…".
"""
_MIN_CHARACTERS: Final = 4
_MIN_PREFIX_CHARACTERS: Final = 8
"""Minimum length at which a prefix of a secret is always redacted.

A server that truncates its message can echo just the start of a secret. A match this long is unlikely to be a
coincidence. Whether a shorter match is redacted depends on the surrounding text.
"""
_MIN_TOKEN_CHARACTERS: Final = 16
_KEY: Final = re.compile(r"[\w+/]{16}|[0-9a-f]{12}")
_CUT_OFF: Final = re.compile(r"\s*(…|\.\.\.)")
_WORD_START: Final = re.compile(r"(?<![^\W_])|(?<=%\w\w)|(?<=\\\w)|(?<=\\u\w{4})")
_STRING: Final = r'"(?:[^"\\]++|\\.)*+"'
_STRINGS: Final = re.compile(_STRING)
_SENSITIVE_FIELDS: Final = re.compile(
    rf'((?:errors?|message|reason|password|token|secret)"\s*+:[\s\[]*+)({_STRING}(?:\s*+,\s*+{_STRING}(?!\s*:))*+)',
    re.IGNORECASE,
)
"""Pattern for JSON fields that might contain errors or echoed credentials.

Group 1 is the end of the key and the punctuation before the value. Group 2 is the field's string or strings.
"""
_GO_JSON: Final = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}


class Redactor:
    """Replaces known secrets with "…", including their JSON-, HTML- and URL-escaped forms."""

    def __init__(self, *secrets: str) -> None:
        """Create a redactor that always redacts `secrets`, however many more are added with `remember`."""
        self._permanent = frozenset[str]().union(*map(_encoded_forms, secrets))
        self._recent: dict[str, frozenset[str]] = {}
        self._cookies = frozenset[str]()
        self._cookie_values = frozenset[str]()
        self._all = sorted(self._permanent, key=len, reverse=True)

    def remember(self, secret: str) -> None:
        """Add a secret to redact, such as the token from a login. Only the 16 most recently added are kept."""
        self._recent[secret] = self._recent.pop(secret, frozenset()) or _encoded_forms(secret)
        if len(self._recent) > _MAX_REMEMBERED:
            del self._recent[next(iter(self._recent))]
        self._collect()

    def set_cookies(self, cookies: Mapping[str, str]) -> None:
        """Set the cookies to redact, as a mapping from name to value.

        Each `name=value` pair is treated as a secret. A value without its name is redacted only if it looks like a
        random key, because some load balancers use a node's name as the value. Even then, the value is redacted only in
        errors and in fields such as "message" or "token".
        """
        pairs = (f"{name}={value}" for name, value in cookies.items())
        self._cookie_values = frozenset[str]().union(*map(_encoded_forms, filter(_KEY.search, cookies.values())))
        self._cookies = self._cookie_values.union(*map(_encoded_forms, pairs))
        self._collect()

    def _collect(self) -> None:
        self._all = sorted(self._permanent.union(self._cookies, *self._recent.values()), key=len, reverse=True)

    def may_contain_secret(self, text: str) -> bool:
        """Return whether the text appears to contain a secret or a prefix of one.

        Also returns True if the text has too many partial matches to check them all.
        """
        return self._hide(text) != text

    def detail(self, text: str) -> str:
        """Return an error message as one short line, with secrets and their prefixes redacted."""
        # Append an ellipsis, since the server may have truncated the text in the middle of a secret.
        return detail_of(self._hide(text[:_MAX_SEARCHED_CHARACTERS] + " …").removesuffix(" …"))

    def name(self, text: str) -> str:
        """Redact secrets of any length from a cluster name or label. A name may start like a secret by chance."""
        return self._hide(text) if any(secret in text for secret in self._all) else text

    def error(self, text: str, exempt: Collection[str | None] = ()) -> str:
        """Redact secrets from an error message or an unrecognized message.

        Unlike `data`, this searches the whole message for short secrets as well as long ones.

        Args:
            text: Plain text or JSON. Redacted JSON remains valid, except that very long text is truncated.
            exempt: JSON strings to leave unchanged, even if they contain a secret.
        """
        if not self.may_contain_secret(text):
            return text
        if len(text) > _MAX_KEPT_CHARACTERS:
            return self._hide(text[:_MAX_KEPT_CHARACTERS] + "…")
        if isinstance(decode_as(msgspec.Raw, text), Malformed):
            return self._hide(text)
        return self._hide_in_strings(text, exempt)

    def data(self, text: str) -> str:
        """Redact secrets from a non-error JSON message. Use `error` for error messages.

        Secrets of 16 or more characters are replaced everywhere. Shorter secrets are replaced only in fields such as
        "error", "message" and "password", because a short password can also be a node's name.
        """
        if not self.may_contain_secret(text):
            return text
        names = self._cookie_values.difference(self._permanent, *self._recent.values())
        for secret in self._all:
            if len(secret) >= _MIN_TOKEN_CHARACTERS and secret not in names:
                text = text.replace(secret, "…")
        return _SENSITIVE_FIELDS.sub(lambda field: field[1] + self._hide_in_strings(field[2]), text, count=_MAX_FIELDS)

    def _hide_in_strings(self, text: str, exempt: Collection[str | None] = ()) -> str:
        def hide(found: re.Match[str]) -> str:
            string = decode_as(str, found[0])
            if isinstance(string, Malformed):
                return self._hide(found[0])
            hidden = string if string in exempt else self._hide(string)
            return found[0] if hidden == string else json.dumps(hidden, ensure_ascii=False)

        # The matching limit applies to all strings combined.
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
    """Return whether `text[start:end]`, which matches the secret or a prefix of it, should be redacted.

    A long match is always redacted. A short match could be a coincidence, so it must meet a further condition:

    - A prefix must be followed by an ellipsis, which suggests that the secret was truncated.
    - A complete secret must end a word. If it is very short, it must also start a word.
    """
    if end - start >= _MIN_PREFIX_CHARACTERS:
        return True
    if end - start < len(secret):
        return _CUT_OFF.match(text, end) is not None
    # "node1" must not match "node10", and a very short secret must not match the end of a word.
    is_word_start = len(secret) >= _MIN_CHARACTERS or _WORD_START.match(text, start) is not None
    return is_word_start and not text[end : end + 1].isalnum()


def _encoded_forms(secret: str) -> frozenset[str]:
    """Return the secret's raw, escaped and double-escaped forms.

    A secret is escaped twice if a JSON error response quotes the JSON request.
    """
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
