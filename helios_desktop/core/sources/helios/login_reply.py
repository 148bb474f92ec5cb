"""Read the body of a login or refresh response, which can contain secrets that no `Redactor` knows yet."""

import html
import re
from typing import Final

from helios_desktop.core.sources.helios.codec import decode_body, parse_json
from helios_desktop.core.sources.helios.lenient_decoder import PartialDecoder, UnreadableError
from helios_desktop.core.sources.net.proxy_detection import page_title
from helios_desktop.core.sources.net.redaction import Redactor
from helios_protocol.endpoints import LoginResponse
from helios_protocol.json_codec import DECODE_ERRORS, decode_as
from helios_protocol.messages import Malformed, ServerError

MAX_LOGIN_BYTES: Final = 1024 * 1024
"""Maximum size of a login response, which may include the user's whole profile."""
_MAX_TOKEN_CHARACTERS: Final = 64 * 1024
_ABOUT_PASSWORD: Final = re.compile("password|credential|unauthori[sz]ed", re.IGNORECASE)
_WORD: Final = re.compile(r'[^\s<>"]+')
_PLAIN_WORD: Final = re.compile(r"\W*([^\W\d_][^\W\d_A-Z]{0,14}('[a-z]{1,2})?|[A-Z]{2,5}|\d{1,3})?\W*")
"""A word of an ordinary sentence, an abbreviation or a small number, with its punctuation."""


def login_of(body: str) -> LoginResponse | None:
    """Return the tokens in a response, or None if it has no usable `token`. Other invalid fields are ignored."""
    try:
        login = PartialDecoder().read(parse_json(body), LoginResponse)
    except (*DECODE_ERRORS, UnreadableError):
        return None
    if not _is_usable(login.token):
        return None
    refresh_token = login.refresh_token if len(login.refresh_token or "") <= _MAX_TOKEN_CHARACTERS else None
    return LoginResponse(login.token, login.expires_in, refresh_token)


def _is_usable(token: str) -> bool:
    return 0 < len(token) <= _MAX_TOKEN_CHARACTERS and token.isascii() and token.isprintable()


def is_refusal(body: str) -> bool:
    """Return whether a JSON response says that the login failed, whatever its HTTP status."""
    fields = decode_as(dict[str, object], body)
    if isinstance(fields, Malformed):
        return False
    return bool(fields.get("error")) or fields.get("success") is False or fields.get("ok") is False


def blames_password(body: str) -> bool:
    """Return whether a response's error message or plain text is about the password."""
    message = _error_of(body) if body.lstrip().startswith(("{", "[")) else body
    return _ABOUT_PASSWORD.search(message) is not None


def _error_of(body: str) -> str:
    """Return the unredacted `error` or `message` field of a JSON response, or "" if it has none."""
    error = decode_body("error", body)
    return error.error if isinstance(error, ServerError) else ""


def quotable_part(body: str, redactor: Redactor, *, is_page: bool) -> str:
    """Reduce a response to its explanation: a page's title, a JSON error message or plain text.

    An unknown secret cannot be searched for, so every word that is not plain language is replaced by "…". A page is
    returned as HTML.
    """
    if is_page:
        text = page_title(body)
    elif body.lstrip().startswith(("{", "[")):
        text = _error_of(body) or "{…}"
    else:
        text = body

    login = login_of(body)
    if login is not None:
        text = Redactor(login.token, login.refresh_token or "").detail(text)
    sentence = _WORD.sub(lambda word: word[0] if _PLAIN_WORD.fullmatch(word[0]) else "…", redactor.detail(text))
    return f"<title>{html.escape(sentence)}</title>" if is_page else sentence
