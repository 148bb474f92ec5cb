"""Login and tokens of one session: which token to use, when to renew it, and how. Pure: the caller passes the time.

A session is given a token, a user who can log in, or both. With a login, a new token is fetched before the old one
expires: with the refresh token if the gateway has issued one, otherwise with the password.
"""

from dataclasses import dataclass, replace
from typing import Final

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.helios.effects import CancelLogin, LogIn, Refresh
from helios_desktop.core.sources.helios.rest import login_paths, token_expiry_s
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import is_rejection
from helios_protocol.endpoints import LoginResponse
from helios_protocol.timestamps import NS, EpochNs

RENEW_BEFORE_EXPIRY_S: Final = 60.0
RENEW_BEFORE_EXPIRY_SHARE: Final = 0.2
"""Short-lived tokens are renewed in this last part of their life."""
MIN_RENEWAL_INTERVAL_S: Final = 10.0
RENEWAL_RETRY_S: Final = 30.0
FRESH_TOKEN_S: Final = 30.0
"""An older token is renewed before a reconnect, since the gateway may have restarted and forgotten it."""
_MAX_TIME_S: Final = 1_000 * 365 * 86_400.0
"""A larger number is not a valid lifetime or expiry time."""
_NEVER_ARRIVED: Final = frozenset({Cause.UNKNOWN_HOST, Cause.REFUSED, Cause.TLS})
"""After any other failure the refresh token may be used up, and one that is used twice ends the login (RFC 9700)."""


class Tokens:
    """The token of one session, and when to renew it.

    Args:
        given: The token that the user supplied; "" for none.
        has_login: Whether there is a username with which to fetch new tokens.
        opaque_life_s: The assumed lifetime of a fetched token whose expiry is unknown.

    Attributes:
        token: The access token; "" if there is none now.
        expires_ns: When `token` expires; None if unknown.
        refresh_token: "" if the gateway has not issued one.
        renew_ns: When to fetch the next token, None for never.
    """

    def __init__(self, given: str, *, has_login: bool, opaque_life_s: float) -> None:
        self.token = given
        self.refresh_token = ""
        self.expires_ns: EpochNs | None = None
        self.renew_ns: EpochNs | None = None
        self._expires_soon_ns: EpochNs | None = None
        self._received_ns: EpochNs | None = None
        self._has_given_up = False
        self._has_login = has_login
        self._opaque_life_s = opaque_life_s
        expiry_s = _valid_time(token_expiry_s(given)) if given else None
        if expiry_s is not None:
            self.expires_ns = int(expiry_s * NS)
            if has_login:
                self._expires_soon_ns = self.expires_ns - int(RENEW_BEFORE_EXPIRY_S * NS)
                self.renew_ns = self._expires_soon_ns

    def needs_login(self, now_ns: EpochNs) -> bool:
        """Return whether a token must be fetched before connecting: there is none, or it expires soon.

        Without a username to log in with, the result is always False.
        """
        if not self._has_login:
            return False
        return not self.token or (self._expires_soon_ns is not None and now_ns >= self._expires_soon_ns)

    def should_renew(self, now_ns: EpochNs) -> bool:
        """Return whether to renew the token before a reconnect, although it may still be valid.

        True if the user supplied the token, or it is at least `FRESH_TOKEN_S` old. Always False without a username,
        and after a renewal has failed permanently.
        """
        if not self._has_login or self._has_given_up:
            return False
        return self._received_ns is None or now_ns - self._received_ns >= int(FRESH_TOKEN_S * NS)

    def apply_login(self, answer: LoginResponse, now_ns: EpochNs) -> None:
        """Store the token from a login or refresh received at `now_ns`, and schedule its renewal."""
        self._received_ns = now_ns
        self._has_given_up = False
        self.token = answer.token
        self.refresh_token = answer.refresh_token or self.refresh_token
        life_s = self._life_s(answer, now_ns)
        self.expires_ns = now_ns + int(life_s * NS)
        renew_before_s = min(RENEW_BEFORE_EXPIRY_S, life_s * RENEW_BEFORE_EXPIRY_SHARE)
        self._expires_soon_ns = self.expires_ns - int(renew_before_s * NS)
        self.renew_ns = max(self._expires_soon_ns, now_ns + int(MIN_RENEWAL_INTERVAL_S * NS))

    def explain_refusal(self, failure: Failure, now_ns: EpochNs) -> Failure:
        """Return the `failure` of a refused request with a diagnosis: the token is missing, expired or refused.

        An existing diagnosis stays. If there is a username but no token, the result says that no login path was found.

        `now_ns` is the current time, which is compared with the token's expiry.
        """
        if not self.token and self._has_login:
            return Failure(Cause.NOT_FOUND, "the server requires a token, but has no login at the usual paths")
        has_expired = self.expires_ns is not None and self.expires_ns <= now_ns
        refused = Diagnosis.TOKEN_EXPIRED if has_expired else Diagnosis.TOKEN_REFUSED
        if self._received_ns is not None and not has_expired:
            refused = Diagnosis.NEW_TOKEN_REFUSED
        return replace(failure, diagnosis=failure.diagnosis or (refused if self.token else Diagnosis.LOGIN_REQUIRED))

    def clear(self) -> None:
        """Forget the access token, the refresh token and their deadlines, so that a new login is needed."""
        self.token = ""
        self.refresh_token = ""
        self.expires_ns = None
        self.renew_ns = None
        self._expires_soon_ns = None
        self._received_ns = None

    def renewal_failed(self, now_ns: EpochNs, *, permanent: bool, retry_after_s: float = 0.0) -> None:
        """Keep the token, which may be valid until it expires, and schedule the next renewal.

        Args:
            now_ns: The current time.
            permanent: Schedule no further renewal.
            retry_after_s: The wait that the server asks for. The actual wait is at least `RENEWAL_RETRY_S`.
        """
        self._has_given_up = permanent
        self.renew_ns = None if permanent else now_ns + int(max(RENEWAL_RETRY_S, retry_after_s) * NS)

    def _life_s(self, answer: LoginResponse, now_ns: int) -> float:
        life_s = answer.expires_in
        if life_s is None:
            # Less reliable, since it depends on the gateway's clock as well.
            expiry_s = token_expiry_s(answer.token)
            life_s = None if expiry_s is None else expiry_s - now_ns / NS
        return _valid_time(life_s) or self._opaque_life_s


def _valid_time(seconds: float | None) -> float | None:
    return seconds if seconds is not None and 0 < seconds < _MAX_TIME_S else None


@dataclass(frozen=True, slots=True)
class _Request:
    """A login or refresh whose response is awaited. `path` is empty for a token refresh."""

    number: int
    path: str = ""
    untried_paths: tuple[str, ...] = ()


class Authenticator:
    """Decides how to fetch the next token: by refresh or login, one request at a time. It does no I/O.

    Send the request that `fetch_token` returns. If the request still `is_current` when it ends, call `on_token` or
    `on_failure`. The latter can return another request to send.

    Args:
        tokens: Is updated with each new token.
        first_path: A URL path to try before the known login paths; "" for none.

    Attributes:
        path: The URL path of the last successful login; "" before the first.
    """

    def __init__(self, tokens: Tokens, first_path: str) -> None:
        """Start with no request in progress."""
        self.path = ""
        self._tokens = tokens
        self._paths = login_paths(first_path)
        self._request: _Request | None = None
        self._requests = 0

    @property
    def is_busy(self) -> bool:
        """Whether a login or token refresh request is waiting for its response."""
        return self._request is not None

    def is_current(self, number: int) -> bool:
        """Return whether `number` is that of the `LogIn` or `Refresh` in progress, and not of an older request."""
        return self._request is not None and self._request.number == number

    def fetch_token(self) -> LogIn | Refresh | None:
        """Start a refresh or a login, and return the request to send; None if a request is in progress."""
        if self._request is not None:
            return None
        if not self._tokens.refresh_token:
            return self._log_in(self._paths)
        self._requests += 1
        self._request = _Request(self._requests)
        return Refresh(self._requests, self._tokens.refresh_token)

    def on_token(self, answer: LoginResponse, now_ns: EpochNs) -> None:
        """End the current request, store its token, and remember the login path that worked.

        Check `is_current` first.
        """
        request = self._request
        self._request = None
        self._tokens.apply_login(answer, now_ns)
        if request is not None and request.path:
            self.path = request.path
            self._paths = tuple(dict.fromkeys((request.path, *self._paths)))

    def on_failure(self, failure: Failure) -> LogIn | Refresh | None:
        """Handle the failure of the current request. Return the next one to try, None if there is no other way."""
        request = self._request
        self._request = None
        if request is None:
            return None
        if failure.cause is Cause.TOO_MANY_LOGINS:
            return None  # another login would be rejected too, and the refresh token was not used up

        is_refresh = not request.path
        if is_refresh:
            if failure.cause not in _NEVER_ARRIVED:
                self._tokens.refresh_token = ""
            if is_rejection(failure.cause):
                return self.fetch_token()
        if request.untried_paths and failure.cause is Cause.NOT_FOUND:
            return self._log_in(request.untried_paths)
        return None

    def cancel(self) -> CancelLogin | None:
        """Abandon the current request, and return the effect that cancels it; None if there is no request."""
        request = self._request
        self._request = None
        if request is None:
            return None
        if not request.path:
            self._tokens.refresh_token = ""  # it may be used up
        return CancelLogin(request.number)

    def _log_in(self, paths: tuple[str, ...]) -> LogIn:
        self._requests += 1
        self._request = _Request(self._requests, paths[0], paths[1:])
        return LogIn(self._requests, paths[0])
