"""Metrics and throttled logging for rejected connections, requests, logins and messages."""

import logging
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final, Literal

from helios_gateway.metrics.counters import AbuseReason, Metrics, RejectionReason

_LOG_INTERVAL_S: Final = 1.0

_log = logging.getLogger(__name__)


@dataclass(slots=True)
class _LogThrottle:
    quiet_until_s: float
    suppressed: int = 0


class RejectionLog:
    """Rejection counter that logs at most one message per second for each category.

    String arguments are logged verbatim, so they must not contain user input. Even a submitted username could be a
    password typed into the wrong field.

    Args:
        metrics: The counters to increment.
        now_s: Returns the monotonic time in seconds.
    """

    def __init__(self, metrics: Metrics, now_s: Callable[[], float]) -> None:
        self.metrics = metrics
        self._now_s = now_s
        self._throttles: dict[str, _LogThrottle] = {}

    def count_rejection(self, reason: RejectionReason, client_label: str, message: str) -> None:
        """Count and log a rejected connection or request.

        Args:
            reason: The metric label under which the rejection is counted.
            client_label: The client's address, or `USER at ADDRESS`, for the log.
            message: The log message, without user input, such as "too many new connections".
        """
        self.metrics.refused[reason] += 1
        self._log_throttled(f"refused {reason}", client_label, message)

    def count_expired_token(self) -> None:
        """Count a request whose token has expired. It is not logged, because clients then renew the token."""
        self.metrics.refused["token"] += 1

    def count_abuse(self, reason: AbuseReason, client_label: str, message: str) -> None:
        """Count and log a limit violation on an open socket.

        Args:
            reason: The metric label under which the violation is counted.
            client_label: The client's address, or `USER at ADDRESS`, for the log.
            message: The log message, without user input, such as "it sends malformed messages".
        """
        self.metrics.abused[reason] += 1
        self._log_throttled(f"abused {reason}", client_label, message)

    def count_rejected_login(self, reason: Literal["limited", "busy"], client_label: str, message: str) -> None:
        """Count and log a login that was rejected before its password was checked.

        Args:
            reason: "limited" for a rate limit or a backoff, "busy" for a full queue.
            client_label: The client's address, or `USER at ADDRESS`, for the log.
            message: The log message, without user input, such as "too many logins".
        """
        self.metrics.logins[reason] += 1
        self._log_throttled(f"login {reason}", client_label, message)

    def log_wrong_login(self, client_label: str) -> None:
        """Log a login with wrong credentials from the address `client_label`.

        No metric is incremented, because `AuthService` already counts failed logins.
        """
        self._log_throttled(
            "login wrong", client_label, "a login was refused: wrong username or password, or account disabled"
        )

    def _log_throttled(self, category: str, client_label: str, message: str) -> None:
        now_s = self._now_s()
        throttle = self._throttles.setdefault(category, _LogThrottle(now_s))
        if now_s < throttle.quiet_until_s:
            throttle.suppressed += 1
            return
        suffix = f"; {throttle.suppressed} more since the last message" if throttle.suppressed else ""
        self._throttles[category] = _LogThrottle(now_s + _LOG_INTERVAL_S)
        _log.warning("%s: %s%s", client_label, message, suffix)
