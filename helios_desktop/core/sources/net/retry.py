"""The retry policy: which failures are retried, and how long to wait before the next attempt."""

import random
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase
from helios_desktop.core.model.timestamps import NS

FIRST_BACKOFF_S: Final = 1.0

MAX_BACKOFF_S: Final = 30.0

FIRST_RETRY_S: Final = 2.0
"""Without a user, what was rejected is retried after this time, which doubles up to `MAX_BACKOFF_S`."""

FIRST_LOGIN_RETRY_S: Final = 60.0

MAX_LOGIN_RETRY_S: Final = 600.0
"""With the doubling, at most 4 refused logins fall into 10 minutes. By default, fail2ban bans after 5."""

_NEEDS_USER: Final = frozenset(
    {
        Cause.BAD_CREDENTIALS,
        Cause.NOT_ADMIN,
        Cause.NOT_FOUND,
        Cause.OTHER_CLUSTER,
        Cause.PLAIN_TEXT,
        Cause.LOGIN_EXPIRED,
        Cause.REVOKED,
        Cause.UPDATE_NEEDED,
        Cause.SSH_DENIED,
        Cause.SSH_HOST_KEY,
        Cause.SSH_CANCELLED,
        Cause.SSH_UNUSABLE,
        Cause.SUDO,
    }
)

_NEEDS_USER_AT_FIRST: Final = frozenset({Cause.NOT_HELIOS, Cause.INTERCEPTED})
"""At first the address is probably wrong. If it has worked before, the network or the gateway may recover.

A TLS failure is always retried, since the certificates at either end can be renewed at any time.
"""

_REFUSED_LOGINS: Final = frozenset(
    {Cause.BAD_CREDENTIALS, Cause.SSH_DENIED, Cause.SSH_HOST_KEY, Cause.SSH_UNUSABLE, Cause.SUDO}
)
"""Each attempt can count towards the lock-out of an account, or the ban of this machine."""


class Backoff:
    """Computes when to retry: exponential backoff with full jitter.

    failures: how many attempts have failed in a row
    retry_ns: when the next attempt starts
    """

    def __init__(self, rng: random.Random) -> None:
        self.failures = 0
        self.retry_ns = 0
        self._rng = rng

    def after_failure(self, now_ns: int, retry_after_s: float = 0.0) -> None:
        """Count a failure and schedule the next attempt, no earlier than `retry_after_s` seconds from now."""
        self.failures += 1
        # Full jitter over a window that doubles, but never an immediate retry.
        window_s = min(MAX_BACKOFF_S, FIRST_BACKOFF_S * 2.0 ** min(self.failures, 16))
        self._wait(now_ns + int(retry_after_s * NS), FIRST_BACKOFF_S, window_s)

    def after_rate_limit(self, now_ns: int) -> None:
        """Count a failure that this client caused by sending too much, and wait long."""
        self.failures += 1
        self._wait(now_ns, MAX_BACKOFF_S / 2, MAX_BACKOFF_S)

    def after_suspension(self, now_ns: int) -> None:
        """Retry soon: this machine was suspended, which says nothing about the gateway."""
        self._wait(now_ns, FIRST_BACKOFF_S, 2 * FIRST_BACKOFF_S)

    def _wait(self, from_ns: int, min_s: float, max_s: float) -> None:
        self.retry_ns = from_ns + int(self._rng.uniform(min_s, max_s) * NS)


@dataclass
class _Pause:
    """A wait that doubles with each attempt."""

    since_ns: int
    attempts: int = 0

    def start_attempt(self, now_ns: int, first_s: float, max_s: float) -> bool:
        """Return whether the wait is over. If so, the next one begins."""
        if now_ns - self.since_ns < min(max_s, first_s * 2 ** min(self.attempts, 16)) * NS:
            return False
        self.since_ns, self.attempts = now_ns, self.attempts + 1
        return True


class UnattendedRetries:
    """Decides when the sessions of one cluster retry what a user would have to fix, if there is no user.

    Refused logins share one long wait, and take turns: the members of a cluster have the same accounts, or the same
    jump host. As soon as one of these attempts works, the others follow. A question that a user has declined is not
    asked again.
    """

    def __init__(self) -> None:
        self._waiting: dict[str, Cause] = {}
        """The session that has waited longest is first."""
        self._pauses: dict[str, _Pause] = {}
        self._login_pause: _Pause | None = None
        self._trying = ""
        """The session that had the last turn, until it works."""
        self._has_login_worked = False

    @property
    def waiting(self) -> Mapping[str, Cause]:
        """The sessions that wait for a user, and why."""
        return self._waiting

    def on_change(self, session: str, change: ConnectionChange, now_ns: int) -> None:
        """Apply a change of the connection of a session."""
        # A socket can stay open after the renewal of its token was refused.
        is_waiting = change.phase is Phase.REJECTED or change.cause is Cause.BAD_CREDENTIALS
        if is_waiting and change.phase is not Phase.BACKOFF and change.cause is not Cause.SSH_CANCELLED:
            self._waiting[session] = change.cause
            if change.cause in _REFUSED_LOGINS:
                self._login_pause = self._login_pause or _Pause(now_ns)
                self._login_pause.since_ns = now_ns
            else:
                self._pauses.setdefault(session, _Pause(now_ns)).since_ns = now_ns
            return
        self._waiting.pop(session, None)
        if change.phase in {Phase.LIVE, Phase.POLLING, Phase.CLOSED}:
            self._pauses.pop(session, None)
            if session == self._trying:
                self._trying, self._has_login_worked = "", change.phase is not Phase.CLOSED
            if not self._trying and _REFUSED_LOGINS.isdisjoint(self._waiting.values()):
                self._login_pause = None

    def take_due(self, now_ns: int) -> dict[str, Cause]:
        """Return the sessions that must retry now, with their causes."""
        refused = [session for session, cause in self._waiting.items() if cause in _REFUSED_LOGINS]
        due = [
            session
            for session in self._waiting
            if session not in refused and self._pauses[session].start_attempt(now_ns, FIRST_RETRY_S, MAX_BACKOFF_S)
        ]
        if self._has_login_worked:
            self._has_login_worked = False
            due += refused
        elif (
            refused
            and self._login_pause is not None
            and self._login_pause.start_attempt(now_ns, FIRST_LOGIN_RETRY_S, MAX_LOGIN_RETRY_S)
        ):
            self._trying = refused[0]
            self._waiting[self._trying] = self._waiting.pop(self._trying)
            due.append(self._trying)
        return {session: self._waiting[session] for session in due}


def needs_user(cause: Cause, *, has_worked: bool) -> bool:
    """Return whether a retry is useless until the user has changed something."""
    return cause in _NEEDS_USER or (cause in _NEEDS_USER_AT_FIRST and not has_worked)


def is_rejection(cause: Cause) -> bool:
    """Return whether the server answered a login or refresh without a token. Another way to log in may work."""
    return cause in {*_NEEDS_USER, Cause.NOT_HELIOS, Cause.SERVER_ERROR, Cause.TOO_MANY_LOGINS}
