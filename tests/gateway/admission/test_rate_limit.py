"""Leaky buckets, rate limiters and backoff, for arbitrary times and keys."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.admission.rate_limit import BackoffPolicy, FailureBackoff, LeakyBucket, Rate, RateLimiter

BLUR = 2e-3
rates = st.builds(Rate, st.floats(0.01, 1000), st.integers(1, 50))
pauses = st.lists(st.one_of(st.just(0.0), st.floats(0, 30)), min_size=1, max_size=200)
starts = st.sampled_from([0.0, 12_345.678, 1_800_000_000.0])


@pytest.mark.slow
@given(rates, pauses, starts)
def test_rate_limit_holds_in_every_interval(rate: Rate, pauses: list[float], start_s: float) -> None:
    buckets: RateLimiter[str] = RateLimiter(rate, 10)
    now_s = start_s
    pass_times: list[float] = []
    for pause_s in pauses:
        now_s += pause_s
        if not buckets.acquire("a", now_s):
            pass_times.append(now_s)
    for first, since_s in enumerate(pass_times):
        for last in range(first, len(pass_times)):
            assert last - first + 1 <= rate.burst + rate.per_s * (pass_times[last] - since_s) + BLUR


@given(rates, starts)
def test_burst_passes_then_next_request_waits(rate: Rate, start_s: float) -> None:
    buckets: RateLimiter[str] = RateLimiter(rate, 10)
    assert [buckets.acquire("a", start_s) for _ in range(int(rate.burst))] == [0.0] * int(rate.burst)
    wait_s = buckets.acquire("a", start_s)
    assert wait_s == pytest.approx(1 / rate.per_s, abs=1e-4)
    assert buckets.wait_s("a", start_s) == wait_s
    assert buckets.acquire("a", start_s + wait_s) == 0.0
    assert buckets.acquire("b", start_s) == 0.0


@pytest.mark.slow
@given(rates, pauses, starts)
def test_requests_within_the_rate_are_never_rejected(rate: Rate, pauses: list[float], start_s: float) -> None:
    buckets: RateLimiter[str] = RateLimiter(rate, 10)
    meter = LeakyBucket(rate)
    now_s = start_s
    for pause_s in pauses:
        now_s += pause_s + 1 / rate.per_s
        assert buckets.acquire("a", now_s) == 0.0
        assert meter.add(now_s) <= 1 + BLUR


@pytest.mark.slow
@given(rates, pauses, starts)
def test_leaky_bucket_exceeds_its_burst_only_above_the_rate(rate: Rate, pauses: list[float], start_s: float) -> None:
    meter = LeakyBucket(rate)
    now_s = start_s
    came: list[float] = []
    for pause_s in pauses:
        now_s += pause_s
        came.append(now_s)
        level = meter.add(now_s)
        # The fullest interval that ends now.
        ahead = max(len(came) - first - rate.per_s * (now_s - since_s) for first, since_s in enumerate(came))
        assert level == pytest.approx(ahead, abs=BLUR, rel=1e-4)


def test_clock_set_back_does_not_shorten_waits() -> None:
    meter = LeakyBucket(Rate(1.0, 2))
    assert [meter.add(100.0), meter.add(50.0), meter.add(100.0)] == [1.0, 2.0, 3.0]


@given(st.lists(st.tuples(st.text(max_size=3), st.booleans()), max_size=300), st.integers(1, 20))
def test_number_of_rate_limit_keys_is_limited(keys: list[tuple[str, bool]], most: int) -> None:
    buckets: RateLimiter[str] = RateLimiter(Rate(1.0, 2), most)
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(0, 1.0, 300.0), most)
    for key, is_wrong in keys:
        buckets.acquire(key, 0.0)
        if is_wrong:
            waits.add_failure(key, 0.0)
        else:
            waits.forget_failures(key)
        assert len(buckets._buckets) <= most
        assert len(waits._failures) <= most


def test_least_recently_used_key_is_forgotten_first() -> None:
    buckets: RateLimiter[str] = RateLimiter(Rate(0.01, 2), 2)
    for key in ("a", "b", "a", "c"):
        assert buckets.acquire(key, 0.0) == 0.0
    assert buckets.acquire("a", 0.0) > 0.0
    assert buckets.acquire("b", 0.0) == 0.0
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(0, 100.0, 300.0), 2)
    for key in ("a", "b", "a", "c"):
        waits.add_failure(key, 0.0)
    assert waits.wait_s("a", 0.0) == 200.0
    assert waits.wait_s("b", 0.0) == 0.0


@pytest.mark.slow
@given(st.integers(0, 10), st.floats(0.1, 10), st.floats(10, 1000), st.integers(1, 200))
def test_backoff_doubles_up_to_maximum(free: int, first_s: float, longest_s: float, failures: int) -> None:
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(free, first_s, longest_s), 10)
    now_s = 0.0
    for number in range(1, failures + 1):
        waits.add_failure("a", now_s)
        wait_s = waits.wait_s("a", now_s)
        backoff_s = 0.0 if number <= free else first_s * 2 ** (number - free - 1)
        assert wait_s == pytest.approx(min(backoff_s, longest_s))
        assert waits.wait_s("b", now_s) == 0.0
        now_s += wait_s
        assert waits.wait_s("a", now_s) == pytest.approx(0.0, abs=1e-6)


def test_success_resets_the_backoff() -> None:
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(1, 1.0, 300.0), 10)
    for _ in range(5):
        waits.add_failure("a", 0.0)
    assert waits.wait_s("a", 0.0) == 8.0
    waits.forget_failures("a")
    assert waits.wait_s("a", 0.0) == 0.0
    assert len(waits._failures) == 0
    waits.add_failure("a", 0.0)
    assert waits.wait_s("a", 0.0) == 0.0


def test_backoff_expires_without_new_failures() -> None:
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(0, 1.0, 300.0), 10)
    for now_s, wait_s in ((0.0, 1.0), (1.0, 2.0), (303.0, 4.0), (607.1, 1.0)):
        waits.add_failure("a", now_s)
        assert waits.wait_s("a", now_s) == wait_s


def test_dictionary_attack_gets_few_attempts_per_day() -> None:
    waits: FailureBackoff[str] = FailureBackoff(BackoffPolicy(5, 1.0, 300.0), 10)
    tries: Counter[str] = Counter()
    for now_s in range(24 * 3600):
        if not waits.wait_s("admin", now_s):
            waits.add_failure("admin", now_s)
            tries["admin"] += 1
    assert tries["admin"] < 310
