"""The retry policy: which failures are retried, and how long to wait before the next attempt."""

import random
from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.timestamps import NS

FIRST_BACKOFF_S: Final = 1.0

MAX_BACKOFF_S: Final = 30.0

_NEEDS_USER: Final = frozenset(
    {
        Cause.BAD_CREDENTIALS,
        Cause.NOT_ADMIN,
        Cause.NOT_FOUND,
        Cause.OTHER_CLUSTER,
        Cause.PLAIN_TEXT,
        Cause.LOGIN_EXPIRED,
        Cause.REVOKED,
        Cause.SSH_DENIED,
        Cause.SSH_HOST_KEY,
        Cause.SSH_CANCELLED,
        Cause.SSH_UNUSABLE,
        Cause.SUDO,
    }
)

_NEEDS_USER_AT_FIRST: Final = frozenset({Cause.NOT_HELIOS})
"""At first the address is probably wrong. If it has worked before, the network or the gateway may recover.

A TLS failure is always retried, since the certificates at either end can be renewed at any time.
"""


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


def needs_user(cause: Cause, *, has_worked: bool) -> bool:
    """Return whether a retry is useless until the user has changed something."""
    return cause in _NEEDS_USER or (cause in _NEEDS_USER_AT_FIRST and not has_worked)


def is_rejection(cause: Cause) -> bool:
    """Return whether the server answered a login or refresh without a token. Another way to log in may work."""
    return cause in {*_NEEDS_USER, Cause.NOT_HELIOS, Cause.SERVER_ERROR, Cause.TOO_MANY_LOGINS}
