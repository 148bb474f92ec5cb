"""The Go gateway's REST rate limiter (wire.md §1)."""

import time
from collections.abc import Callable
from typing import Final

from helios_protocol.timestamps import NS

CAPACITY: Final = 100


class RateLimiter:
    """One token bucket per account, refilled at one request per second.

    Only whole seconds since the previous request count, even if it was refused. Requests that are less than a second
    apart therefore never refill the bucket.

    Attributes:
        now_ns: The clock, which a test can replace.
    """

    def __init__(self, now_ns: Callable[[], int] = time.monotonic_ns) -> None:
        self.now_ns = now_ns
        self._buckets: dict[str, tuple[int, int]] = {}

    def allow(self, user: str) -> bool:
        """Count a request, and return whether it is within the limit."""
        now_ns = self.now_ns()
        tokens, last_ns = self._buckets.get(user, (CAPACITY, now_ns))
        tokens = min(CAPACITY, tokens + (now_ns - last_ns) // NS)
        self._buckets[user] = max(0, tokens - 1), now_ns
        return tokens > 0
