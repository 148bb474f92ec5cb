"""Limits on how often a client can do something: leaky buckets and exponential backoff.

Times are passed in, in seconds of any clock. The number of keys is limited: the one that was used longest ago is
forgotten first.
"""

from collections import OrderedDict
from collections.abc import Hashable
from dataclasses import dataclass
from typing import Final, Generic, TypeVar

K = TypeVar("K", bound=Hashable)
_ROUNDING_ERROR: Final = 1e-3
"""This is larger than the rounding error of a time in seconds since 1970. Errors do not accumulate."""


@dataclass(frozen=True, slots=True)
class Rate:
    """An allowed rate of requests.

    Attributes:
        per_s: Requests per second in the long run; above 0.
        burst: How many requests can arrive at the same time; above 0.
    """

    per_s: float
    burst: float


class LeakyBucket:
    """Measures by how much one sender exceeds `rate`. The bucket itself rejects nothing.

    Call `add` for every request, even a rejected one, and compare the result with `rate.burst`.
    """

    __slots__ = ("_at_s", "_level", "rate")

    def __init__(self, rate: Rate) -> None:
        self.rate = rate
        self._level = 0.0
        self._at_s = 0.0

    def level(self, now_s: float) -> float:
        """Return how many requests are in the bucket, which drains by `rate.per_s` per second down to 0.

        Nothing is counted. `now_s` is the current time, by the same monotonic clock as in `add`.
        """
        return max(0.0, self._level - max(0.0, now_s - self._at_s) * self.rate.per_s)

    def add(self, now_s: float) -> float:
        """Count one request at the monotonic time `now_s`, and return how many requests are now in the bucket.

        The bucket drains by `rate.per_s` per second. A result above `rate.burst` means that the rate is exceeded.
        """
        self._level = self.level(now_s) + 1.0
        # If the clock goes back, the same period must not leak twice.
        self._at_s = max(self._at_s, now_s)
        return self._level


class RateLimiter(Generic[K]):
    """Limits the rate of requests per key, such as an address or a user, with a leaky bucket for each key.

    Args:
        rate: The allowed rate of each key.
        max_keys: How many keys are remembered. The key that was counted longest ago is forgotten first.
    """

    def __init__(self, rate: Rate, max_keys: int) -> None:
        self._rate = rate
        self._max_keys = max_keys
        self._buckets: OrderedDict[K, LeakyBucket] = OrderedDict()

    def wait_s(self, key: K, now_s: float, reserve: float = 0.0) -> float:
        """Return how long the key must wait before its next request; 0 if it need not wait. Nothing is counted.

        Args:
            key: The sender of the request.
            now_s: The current time, by the same monotonic clock in all calls.
            reserve: The part of the burst that this request cannot use, in requests.
        """
        bucket = self._buckets.get(key)
        if bucket is None:
            return 0.0
        excess = bucket.level(now_s) + 1.0 + reserve - self._rate.burst
        return excess / self._rate.per_s if excess > _ROUNDING_ERROR else 0.0

    def acquire(self, key: K, now_s: float) -> float:
        """Count a request and return 0 if it is allowed. Otherwise count nothing, and return the seconds to wait.

        Args:
            key: The sender of the request, such as an address.
            now_s: The current time, by the same monotonic clock in all calls.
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
    """No wait for the first `free` failures, then `first_s`, doubled by each further failure up to `longest_s`."""

    free: int
    first_s: float
    longest_s: float

    def after(self, failures: int) -> float:
        """Return the wait after this number of failures, in seconds."""
        if failures <= self.free:
            return 0.0
        # Limits the exponent, because a huge power would overflow.
        return min(self.longest_s, self.first_s * 2.0 ** min(failures - self.free - 1, 60))


@dataclass(slots=True)
class _Failures:
    count: int
    until_s: float


class FailureBackoff(Generic[K]):
    """Exponential backoff per key, such as an address.

    Args:
        policy: The waits. A key's failures are forgotten if it has none for `longest_s` after the end of its wait.
        max_keys: How many keys are remembered. The key that failed longest ago is forgotten first.
    """

    def __init__(self, policy: BackoffPolicy, max_keys: int) -> None:
        self._policy = policy
        self._max_keys = max_keys
        self._failures: OrderedDict[K, _Failures] = OrderedDict()

    def wait_s(self, key: K, now_s: float) -> float:
        """Return the seconds from the monotonic time `now_s` until `key` can try again; 0 if it can try now."""
        failed = self._failures.get(key)
        return 0.0 if failed is None else max(0.0, failed.until_s - now_s)

    def add_failure(self, key: K, now_s: float) -> None:
        """Count a failed attempt of `key`, and start its next wait at `now_s`, the current monotonic time."""
        failed = self._failures.get(key)
        if failed is None or now_s - failed.until_s > self._policy.longest_s:
            failed = self._failures[key] = _Failures(0, now_s)
        failed.count += 1
        failed.until_s = now_s + self._policy.after(failed.count)
        self._failures.move_to_end(key)
        if len(self._failures) > self._max_keys:
            self._failures.popitem(last=False)

    def forget_failures(self, key: K, failures: int | None = None) -> int:
        """Reduce the failure count of a key. Its current wait continues, unless no failure is left.

        Args:
            key: The key, known or not.
            failures: How many failures to forget; None for all.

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
