"""Login sessions and their tokens.

Each session has an ID (`sid`), an access token and a refresh token. The access token is a short-lived JWT (RFC 7519,
HS256 only). The refresh token can be exchanged once for a new pair of tokens (RFC 9700 §4.14.2).

Sessions are kept in memory, so restarting the gateway logs everyone out.
"""

import asyncio
import enum
import hashlib
import hmac
import logging
import secrets
from collections import Counter
from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Annotated, Final

import msgspec
from msgspec import Struct

from helios_gateway.accounts.accounts import Account, AccountRole, Accounts, LoginFailure
from helios_gateway.metrics.counters import Metrics
from helios_protocol.endpoints import LoginResponse
from helios_system.setting_info import PositiveInt, setting_info

MAX_CLOCK_SKEW_S: Final = 5.0
"""Tolerance for the clock moving backwards after a token is issued. Does not extend the token's expiry."""
MAX_SESSIONS: Final = 10_000
_ALGORITHM: Final = "HS256"
_NAME: Final = "helios-gateway"
_MAX_TOKEN_LENGTH: Final = 2048
_KEEP_EXPIRED_S: Final = 60.0
"""Retention period for expired sessions.

A session that cannot be found is treated as revoked. Keeping an expired session for a while lets its WebSockets be
closed as expired rather than as revoked.
"""
_log = logging.getLogger(__name__)
RevocationListener = Callable[[Collection[str]], None]
"""Callback that receives the IDs (`sid`) of revoked sessions."""


@dataclass(frozen=True, slots=True)
class SigningKey:
    """An HS256 signing key.

    Attributes:
        kid: The key ID used in token headers (RFC 7515 §4.1.4).
        secret: The HMAC key.
        created_at_s: The creation time, in seconds since the epoch.
    """

    kid: str
    secret: bytes = field(repr=False)
    created_at_s: float


class SigningKeys:
    """Rotating set of signing keys. Retired keys can still verify tokens for a grace period.

    Args:
        now_s: Returns the time in seconds since the epoch.
        life_s: The period during which a key signs new tokens.
        grace_s: The period during which a retired key still verifies tokens. Pass the token lifetime.
    """

    def __init__(self, *, now_s: Callable[[], float], life_s: float, grace_s: float) -> None:
        self._now_s = now_s
        self._life_s = life_s
        self._grace_s = grace_s
        self._keys: dict[str, SigningKey] = {}
        self._current = self._rotate(now_s())

    def current(self) -> SigningKey:
        """Return the key that signs new tokens. If the key has reached its lifetime, it is rotated first."""
        now_s = self._now_s()
        if now_s - self._current.created_at_s >= self._life_s:
            self._current = self._rotate(now_s)
        return self._current

    def find(self, kid: str) -> SigningKey | None:
        """Return the key named by a token's `kid` (key ID) header, or None if it is unknown or expired."""
        key = self._keys.get(kid)
        return key if key is not None and not self._is_expired(key, self._now_s()) else None

    def _rotate(self, now_s: float) -> SigningKey:
        self._keys = {kid: key for kid, key in self._keys.items() if not self._is_expired(key, now_s)}
        key = SigningKey(secrets.token_hex(8), secrets.token_bytes(32), now_s)
        self._keys[key.kid] = key
        return key

    def _is_expired(self, key: SigningKey, now_s: float) -> bool:
        return now_s - key.created_at_s >= self._life_s + self._grace_s


class TokenLifetimes(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The [tokens] configuration section: token and key lifetimes, in seconds."""

    life_s: Annotated[PositiveInt, setting_info("Access token")] = 900
    refresh_life_s: Annotated[PositiveInt, setting_info("Refresh token, which can be used once")] = 12 * 3600
    key_life_s: Annotated[PositiveInt, setting_info("Signing key; issued tokens stay valid after rotation")] = 24 * 3600


class SessionState(enum.Enum):
    """State of a login session. A session is expired once all of its access tokens have expired."""

    ALIVE = enum.auto()
    EXPIRED = enum.auto()
    REVOKED = enum.auto()
    """The token is revoked or unknown."""


@dataclass(frozen=True, slots=True)
class TokenClaims:
    """The user and session identified by a valid token.

    Attributes:
        username: The authenticated user.
        role: The role of the user's account.
        sid: The login session ID. It stays the same when the token is refreshed.
    """

    username: str
    role: AccountRole
    sid: str

    @property
    def is_admin(self) -> bool:
        """Whether the user has the admin role."""
        return self.role is AccountRole.ADMIN


class _JwtClaims(msgspec.Struct, frozen=True):
    sub: str
    sid: str
    exp: int
    iat: int
    nbf: int


@dataclass(slots=True)
class _LoginSession:
    """Server-side state of a login session.

    Refresh tokens are numbered consecutively. `refresh_count` is the number of the newest token, which is the only
    valid one.
    """

    account: Account
    refresh_count: int = 0
    expires_at_s: float = 0.0
    refresh_expires_at_s: float = 0.0


class AuthService:
    """Service that creates, verifies and revokes login sessions.

    Start `run` as a background task so that account changes take effect.

    Args:
        accounts: The users who can log in.
        now_s: Returns the time in seconds since the epoch.
        lifetimes: Token and key lifetimes, or None for the defaults.
        metrics: The counters for login outcomes, or None if they are not needed.
        max_sessions: The maximum number of sessions across all users.
    """

    def __init__(
        self,
        accounts: Accounts,
        *,
        now_s: Callable[[], float],
        lifetimes: TokenLifetimes | None = None,
        metrics: Metrics | None = None,
        max_sessions: int = MAX_SESSIONS,
    ) -> None:
        self._accounts = accounts
        self._now_s = now_s
        self._lifetimes = TokenLifetimes() if lifetimes is None else lifetimes
        self._metrics = Metrics() if metrics is None else metrics
        self._max_sessions = max_sessions
        self._keys = SigningKeys(now_s=now_s, life_s=self._lifetimes.key_life_s, grace_s=self._lifetimes.life_s)
        self._refresh_key = secrets.token_bytes(32)
        self._sessions: dict[str, _LoginSession] = {}
        """Sessions by `sid`, ordered from least to most recently refreshed."""
        self._listeners: list[RevocationListener] = []

    def listen(self, listener: RevocationListener) -> None:
        """Register a callback that receives the session IDs (`sid`) whenever sessions are revoked."""
        self._listeners.append(listener)

    async def log_in(self, username: str, password: str) -> LoginResponse | LoginFailure:
        """Check a password, and start a session.

        At the `max_sessions` limit, one session is evicted first. The user with the most sessions loses their least
        recently refreshed one.

        Returns:
            The access token and the refresh token, or the reason for the failure.
        """
        account = await self._accounts.verify(username, password)
        if isinstance(account, LoginFailure):
            self._metrics.logins[account.name.lower()] += 1
            return account
        self._metrics.logins["ok"] += 1
        self._evict_if_full()
        return self._issue(secrets.token_hex(16), _LoginSession(account))

    def refresh(self, refresh_token: str) -> LoginResponse | None:
        """Exchange a refresh token for a new access token and a new refresh token.

        Reusing a refresh token indicates theft, so it revokes the session (RFC 9700 §4.14.2). The session is also
        revoked if the account has changed since login.

        Returns:
            The new tokens, or None if the refresh token is unknown or expired, or the session was revoked.
        """
        sid = self.refresh_token_sid(refresh_token)
        if sid is None:
            return None

        session = self._sessions[sid]
        if not hmac.compare_digest(refresh_token, self._refresh_token(sid, session.refresh_count)):
            # The token was stolen, and we cannot tell the attacker from the legitimate client (RFC 9700 §4.14.2).
            self._metrics.logins["reused"] += 1
            _log.warning(
                "a refresh token of %s was used twice: session %s is revoked", session.account.username, sid[:8]
            )
            self._revoke([sid])
            return None
        if session.refresh_expires_at_s <= self._now_s():
            return None
        if self._is_account_changed(session):
            self._revoke([sid])
            return None

        session.refresh_count += 1
        return self._issue(sid, self._sessions.pop(sid))

    def refresh_token_sid(self, refresh_token: str) -> str | None:
        """Return the ID of the session that issued a refresh token, even if the token is used or expired.

        Returns None if the token is not authentic, or the session no longer exists.
        """
        sid, _, rest = refresh_token.partition(".")
        count, _, _ = rest.partition(".")
        if sid not in self._sessions or not (count.isascii() and count.isdigit() and len(count) < 10):
            return None
        token_bytes = refresh_token.encode("utf-8", "surrogatepass")
        return sid if hmac.compare_digest(token_bytes, self._refresh_token(sid, int(count)).encode()) else None

    def check(self, token: str) -> TokenClaims | None:
        """Return the claims of an access token, or None if it is invalid, expired or revoked."""
        claims = self._claims(token)
        if claims is None:
            return None
        session = self._sessions.get(claims.sid)
        if session is None or session.account.username != claims.sub:
            return None
        now_s = self._now_s()
        if claims.exp <= now_s or max(claims.iat, claims.nbf) > now_s + MAX_CLOCK_SKEW_S:
            return None
        return TokenClaims(session.account.username, session.account.role, claims.sid)

    def has_expired(self, token: str) -> bool:
        """Return whether an access token is authentic and its session still exists, but the token has expired."""
        claims = self._claims(token)
        return claims is not None and claims.sid in self._sessions and claims.exp <= self._now_s()

    def session_state(self, sid: str) -> SessionState:
        """Return whether a login session is alive, expired or revoked. An unknown session ID counts as revoked.

        A session is alive until its newest access token expires.
        """
        session = self._sessions.get(sid)
        if session is None:
            return SessionState.REVOKED
        return SessionState.ALIVE if session.expires_at_s > self._now_s() else SessionState.EXPIRED

    def log_out(self, sid: str) -> None:
        """Revoke the login session with ID `sid`. The user's other sessions stay valid."""
        self._revoke([sid])

    def revoke_user(self, username: str) -> int:
        """Revoke all of a user's sessions and return the number revoked."""
        return self._revoke([sid for sid, session in self._sessions.items() if session.account.username == username])

    def revoke_all_but_admins(self) -> int:
        """Revoke all non-admin sessions and return the number revoked."""
        return self._revoke(
            [sid for sid, session in self._sessions.items() if session.account.role is not AccountRole.ADMIN]
        )

    def revoke_all(self) -> int:
        """Revoke all sessions and return the number revoked."""
        return self._revoke(list(self._sessions))

    async def check_accounts(self) -> None:
        """Revoke the sessions of accounts that were changed, disabled or deleted, and remove expired sessions."""
        await self._accounts.reload()
        self._revoke([sid for sid, session in self._sessions.items() if self._is_account_changed(session)])
        self._remove_expired()

    async def run(self, period_s: float) -> None:
        """Periodically revoke the sessions of changed accounts and remove expired sessions, until cancelled."""
        while True:
            await asyncio.sleep(period_s)
            await self.check_accounts()

    def _claims(self, token: str) -> _JwtClaims | None:
        import jwt  # noqa: PLC0415 - slow to import, and the demo shows its history before the first login

        if len(token) > _MAX_TOKEN_LENGTH or not token.isascii():
            return None
        try:
            key = self._keys.find(str(jwt.get_unverified_header(token).get("kid")))
            if key is None:
                return None
            payload = jwt.decode(
                token,
                jwt.Key.from_secret(key.secret, _ALGORITHM),
                issuer=_NAME,
                audience=_NAME,
                # Expiry is checked by `check`, with our own clock.
                options={"verify_exp": False, "verify_iat": False, "verify_nbf": False},
            )
            return msgspec.convert(payload, _JwtClaims)
        except jwt.InvalidTokenError, msgspec.ValidationError:
            return None

    def _issue(self, sid: str, session: _LoginSession) -> LoginResponse:
        now_s = self._now_s()
        issued_at_s = int(now_s)
        session.expires_at_s = issued_at_s + self._lifetimes.life_s
        session.refresh_expires_at_s = now_s + self._lifetimes.refresh_life_s
        self._sessions[sid] = session
        claims = {
            "iss": _NAME,
            "aud": _NAME,
            "sub": session.account.username,
            "sid": sid,
            "jti": secrets.token_hex(16),
            "iat": issued_at_s,
            "nbf": issued_at_s,
            "exp": session.expires_at_s,
        }
        import jwt  # noqa: PLC0415 - as in `_claims`

        key = self._keys.current()
        token = jwt.encode(claims, jwt.Key.from_secret(key.secret, _ALGORITHM), headers={"kid": key.kid})
        return LoginResponse(
            token, expires_in=self._lifetimes.life_s, refresh_token=self._refresh_token(sid, session.refresh_count)
        )

    def _refresh_token(self, sid: str, number: int) -> str:
        # The token carries a MAC, so reuse can be detected without storing old tokens.
        identifier = f"{sid}.{number}"
        return f"{identifier}.{hashlib.blake2b(identifier.encode(), key=self._refresh_key, digest_size=32).hexdigest()}"

    def _is_account_changed(self, session: _LoginSession) -> bool:
        return self._accounts.find(session.account.username) != session.account

    def _evict_if_full(self) -> None:
        if len(self._sessions) < self._max_sessions:
            return
        self._remove_expired()
        if len(self._sessions) < self._max_sessions:
            return
        # A user who logs in repeatedly must not evict other users' sessions.
        ((busiest, _),) = Counter(session.account.username for session in self._sessions.values()).most_common(1)
        self._revoke([next(sid for sid, session in self._sessions.items() if session.account.username == busiest)])

    def _remove_expired(self) -> None:
        removal_limit_s = self._now_s() - _KEEP_EXPIRED_S
        self._sessions = {
            sid: session
            for sid, session in self._sessions.items()
            if max(session.expires_at_s, session.refresh_expires_at_s) > removal_limit_s
        }

    def _revoke(self, sids: Collection[str]) -> int:
        revoked = frozenset(sid for sid in sids if self._sessions.pop(sid, None) is not None)
        if revoked:
            for listener in self._listeners:
                listener(revoked)
        return len(revoked)
