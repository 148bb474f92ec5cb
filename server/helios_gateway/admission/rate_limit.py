"""Rate limiting with leaky buckets and exponential backoff.

Callers pass in the current time in seconds, always from the same clock. The number of tracked keys is bounded by LRU
eviction.
"""

from collections import OrderedDict
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final

_ROUNDING_ERROR: Final = 1e-3
"""Tolerance, in requests, when comparing a bucket's level with the burst limit.

It absorbs floating-point rounding in Unix timestamps, and does not accumulate across requests.
"""


@dataclass(frozen=True, slots=True)
class Rate:
    """A request rate limit.

    Attributes:
        per_s: Sustained requests per second. Must be positive.
        burst: Maximum number of requests in a burst. Must be positive.
    """

    per_s: float
    burst: float


class LeakyBucket:
    """Leaky bucket that measures how far a sender exceeds `rate`, without rejecting anything itself.

    Call `add` for every request, even a rejected one, and compare the result with `rate.burst`.
    """

    __slots__ = ("_at_s", "_level", "rate")

    def __init__(self, rate: Rate) -> None:
        self.rate = rate
        self._level = 0.0
        self._at_s = 0.0

    def level(self, now_s: float) -> float:
        """Return the number of requests in the bucket, without adding one.

        The bucket drains by `rate.per_s` per second down to 0. `now_s` must use the same monotonic clock as `add`.
        """
        return max(0.0, self._level - max(0.0, now_s - self._at_s) * self.rate.per_s)

    def add(self, now_s: float) -> float:
        """Add a request at the monotonic time `now_s` and return the bucket's new level.

        The bucket drains by `rate.per_s` per second. A result above `rate.burst` means that the rate is exceeded.
        """
        self._level = self.level(now_s) + 1.0
        # If the clock goes back, the same period must not leak twice.
        self._at_s = max(self._at_s, now_s)
        return self._level


class RateLimiter[K: Hashable]:
    """Rate limiter with one leaky bucket per key, such as an address or username.

    Args:
        rate: The allowed rate of each key.
        max_keys: Maximum number of tracked keys. The least recently counted key is evicted first.
    """

    def __init__(self, rate: Rate, max_keys: int) -> None:
        self._rate = rate
        self._max_keys = max_keys
        self._buckets: OrderedDict[K, LeakyBucket] = OrderedDict()

    def wait_s(self, key: K, now_s: float, reserve: float = 0.0) -> float:
        """Return the seconds until `key` is allowed another request, or 0 if it is allowed now.

        Unlike `acquire`, this does not count a request.

        Args:
            key: The sender of the request.
            now_s: The current time, from the same monotonic clock in all calls.
            reserve: The burst capacity to keep free for other requests. For example, with a burst of 10 and a reserve
                of 4, this request is limited as if the burst were 6.
        """
        bucket = self._buckets.get(key)
        if bucket is None:
            return 0.0
        excess = bucket.level(now_s) + 1.0 + reserve - self._rate.burst
        return excess / self._rate.per_s if excess > _ROUNDING_ERROR else 0.0

    def acquire(self, key: K, now_s: float) -> float:
        """Count a request if the rate limit allows it.

        Args:
            key: The sender of the request, such as an address.
            now_s: The current time, from the same monotonic clock in all calls.

        Returns:
            0 if the request is allowed, otherwise the seconds to wait before retrying.
        """
        wait_s = self.wait_s(key, now_s)
        if wait_s:
            return wait_s
        bucket = self._buckets.get(key)
        if bucket is None:
            bucket = self._buckets[key] = LeakyBucket(self._rate)
        bucket.add(now_s)
        self._buckets.move_to_end(key)
        if len(self._buckets) > self._max_keys:
            self._buckets.popitem(last=False)
        return 0.0


@dataclass(frozen=True, slots=True)
class BackoffPolicy:
    """Exponential backoff schedule.

    Attributes:
        free: The number of initial failures that cause no delay.
        first_s: The first delay. Each further failure doubles the delay.
        longest_s: The maximum delay.
    """

    free: int
    first_s: float
    longest_s: float

    def after(self, failures: int) -> float:
        """Return the delay in seconds after the given number of failures."""
        if failures <= self.free:
            return 0.0
        # Cap the exponent to avoid overflow.
        return min(self.longest_s, self.first_s * 2.0 ** min(failures - self.free - 1, 60))


@dataclass(slots=True)
class _Failures:
    count: int
    until_s: float


class FailureBackoff[K: Hashable]:
    """Exponential backoff per key, such as an address.

    Args:
        policy: The backoff schedule. A key's failure count is reset `policy.longest_s` after its last delay ends.
        max_keys: Maximum number of tracked keys. The key that failed least recently is evicted first.
    """

    def __init__(self, policy: BackoffPolicy, max_keys: int) -> None:
        self._policy = policy
        self._max_keys = max_keys
        self._failures: OrderedDict[K, _Failures] = OrderedDict()

    def wait_s(self, key: K, now_s: float) -> float:
        """Return the key's remaining backoff delay in seconds, or 0 if it can retry now.

        `now_s` is the current monotonic time.
        """
        failed = self._failures.get(key)
        return 0.0 if failed is None else max(0.0, failed.until_s - now_s)

    def add_failure(self, key: K, now_s: float) -> None:
        """Record a failure for `key` and start its next backoff delay at the monotonic time `now_s`."""
        failed = self._failures.get(key)
        if failed is None or now_s - failed.until_s > self._policy.longest_s:
            failed = self._failures[key] = _Failures(0, now_s)
        failed.count += 1
        failed.until_s = now_s + self._policy.after(failed.count)
        self._failures.move_to_end(key)
        if len(self._failures) > self._max_keys:
            self._failures.popitem(last=False)

    def forget_failures(self, key: K, failures: int | None = None) -> int:
        """Reduce a key's failure count. The current delay stays in effect unless the count reaches zero.

        Args:
            key: The key. Unknown keys are ignored.
            failures: The number of failures to subtract, or None for all.

        Returns:
            The number of failures before this call.
        """
        failed = self._failures.get(key)
        if failed is None:
            return 0
        count = failed.count
        failed.count -= count if failures is None else failures
        if failed.count <= 0:
            del self._failures[key]
        return count
