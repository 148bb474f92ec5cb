"""Scheduling of REST requests within the rate limit of the real gateway."""

from itertools import pairwise
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.sources.helios.effects import CancelRead, StartRead
from helios_desktop.core.sources.helios.timers import (
    FIRST_LIMIT_PAUSE_S,
    MAX_LIMIT_PAUSE_S,
    MIN_INTERVAL_S,
    POLL_INTERVALS_S,
    REFUSED_PAUSE_S,
    PollScheduler,
    ScheduledCall,
)
from helios_protocol.endpoints import RestCall
from helios_protocol.timestamps import NS

START_NS: Final = 1_800_000_000 * NS
ALL: Final = frozenset(RestCall)
NONE: Final[frozenset[RestCall]] = frozenset()


class _SchedulerDriver:
    """Test driver that controls a scheduler's clock and records when each request starts."""

    def __init__(self, polled_calls: frozenset[RestCall] = ALL) -> None:
        self.scheduler = PollScheduler()
        self.scheduler.calls = polled_calls
        self.now_ns = START_NS
        self.starts: list[tuple[int, RestCall]] = []

    def start(self, required_calls: frozenset[RestCall] = NONE) -> StartRead:
        """Advance the time until a request is due, and start it."""
        next_call = self.scheduler.next_call(required_calls)
        assert next_call is not None
        self.now_ns = max(self.now_ns, next_call.at_ns)
        request = self.scheduler.start(next_call.call, "token", self.now_ns)
        self.starts.append((self.now_ns - START_NS, next_call.call))
        return request

    def answer(
        self, status: int | None = 200, *, after_s: float = 0.0, required_calls: frozenset[RestCall] = NONE
    ) -> None:
        """Start the next request and complete it with `status`."""
        request = self.start(required_calls)
        self.now_ns += int(after_s * NS)
        assert self.scheduler.end(request.number, status, self.now_ns) is request

    def waits_s(self) -> float:
        """Return the seconds until the next request."""
        next_call = self.scheduler.next_call(NONE)
        assert next_call is not None
        return max(0.0, (next_call.at_ns - self.now_ns) / NS)


def test_nothing_is_scheduled_without_polled_resources() -> None:
    assert PollScheduler().next_call(NONE) is None


def test_first_polls_are_spread_by_the_minimum_interval() -> None:
    driver = _SchedulerDriver()
    for _ in RestCall:
        driver.answer()
    assert [call for _, call in driver.starts] == list(RestCall)
    assert [at_ns for at_ns, _ in driver.starts] == [int(MIN_INTERVAL_S * NS) * i for i in range(6)]


def test_each_resource_is_polled_at_its_interval() -> None:
    driver = _SchedulerDriver()
    while driver.now_ns < START_NS + 600 * NS:
        driver.answer()
    for call, period_s in POLL_INTERVALS_S.items():
        starts_ns = [at_ns for at_ns, started_call in driver.starts if started_call is call]
        assert len(starts_ns) == pytest.approx(600 / period_s, rel=0.15)
        assert min(later - earlier for earlier, later in pairwise(starts_ns)) >= period_s * NS


def test_only_one_request_is_in_progress() -> None:
    driver = _SchedulerDriver()
    request = driver.start()
    assert driver.scheduler.next_call(NONE) is None
    assert driver.scheduler.soonest(RestCall.STATUS) is None
    assert driver.scheduler.cancel() == CancelRead(request.number)
    assert driver.scheduler.cancel() is None
    assert driver.scheduler.next_call(NONE) is not None


def test_late_response_is_ignored() -> None:
    driver = _SchedulerDriver()
    request = driver.start()
    driver.scheduler.cancel()
    driver.start()
    assert driver.scheduler.end(request.number, 429, driver.now_ns) is None
    assert driver.scheduler.next_call(NONE) is None


def test_missed_polls_are_not_made_up_for_after_a_stall() -> None:
    driver = _SchedulerDriver()
    for _ in RestCall:
        driver.answer()
    driver.now_ns += 3600 * NS
    driver.starts.clear()
    for _ in RestCall:
        driver.answer()
    assert {call for _, call in driver.starts} == ALL
    assert driver.starts[0][1] is RestCall.STATUS  # the longest overdue
    assert driver.starts[-1][1] is RestCall.UPTIME_HISTORY
    assert all(later[0] - earlier[0] >= MIN_INTERVAL_S * NS for earlier, later in pairwise(driver.starts))


def test_resource_that_is_polled_again_keeps_its_interval() -> None:
    driver = _SchedulerDriver(frozenset({RestCall.METRICS}))
    driver.answer()
    driver.scheduler.calls = NONE
    driver.scheduler.calls = frozenset({RestCall.METRICS})
    assert driver.waits_s() == POLL_INTERVALS_S[RestCall.METRICS]


def test_rate_limit_pause_doubles_up_to_a_maximum() -> None:
    driver = _SchedulerDriver()
    quiet_s: list[float] = []
    for _ in range(7):
        driver.answer(429, after_s=3)
        quiet_s.append(driver.waits_s())
    assert quiet_s == [FIRST_LIMIT_PAUSE_S, 5, 10, 20, 40, MAX_LIMIT_PAUSE_S, MAX_LIMIT_PAUSE_S]
    driver.answer(503)
    driver.answer(429, after_s=3)
    assert driver.waits_s() == FIRST_LIMIT_PAUSE_S


def test_unanswered_request_keeps_rate_limit_pause() -> None:
    driver = _SchedulerDriver(frozenset({RestCall.UPTIME}))
    driver.answer(None)
    assert driver.waits_s() == POLL_INTERVALS_S[RestCall.UPTIME]
    other = _SchedulerDriver()
    other.answer(429)
    other.answer(None)
    other.answer(429)
    assert other.waits_s() == 2 * FIRST_LIMIT_PAUSE_S


@pytest.mark.parametrize("status", [403, 404, 405])
def test_unavailable_resource_is_paused_and_others_continue(status: int) -> None:
    driver = _SchedulerDriver(frozenset({RestCall.LATENCY, RestCall.UPTIME}))
    driver.answer(status)
    for _ in range(30):
        driver.answer()
    assert {call for _, call in driver.starts[1:]} == {RestCall.UPTIME}
    driver.now_ns = START_NS + int(REFUSED_PAUSE_S * NS)
    driver.answer()
    driver.answer()
    assert RestCall.LATENCY in {call for _, call in driver.starts[-2:]}


def test_required_resource_is_polled_even_if_unavailable() -> None:
    status = frozenset({RestCall.STATUS})
    driver = _SchedulerDriver(NONE)
    for _ in range(3):
        driver.answer(404, required_calls=status)
    assert [at_ns / NS for at_ns, _ in driver.starts] == [0, 5, 10]


def test_pause_ends_when_the_resource_becomes_available() -> None:
    status = frozenset({RestCall.STATUS})
    driver = _SchedulerDriver(status)
    driver.answer(404)
    driver.now_ns += 5 * NS
    driver.answer(200, required_calls=status)
    assert driver.waits_s() == POLL_INTERVALS_S[RestCall.STATUS]


def test_unauthorized_resource_waits_for_new_token() -> None:
    driver = _SchedulerDriver(frozenset({RestCall.LATENCY}))
    driver.answer(401)
    assert driver.waits_s() == REFUSED_PAUSE_S
    driver.scheduler.clear_auth_pauses()
    assert driver.waits_s() == POLL_INTERVALS_S[RestCall.LATENCY]
    driver.answer(404)
    driver.scheduler.clear_auth_pauses()
    assert driver.waits_s() == REFUSED_PAUSE_S


def test_new_token_keeps_unavailable_resource_paused() -> None:
    driver = _SchedulerDriver(frozenset({RestCall.LATENCY}))
    for status in (401, 200, 404):
        driver.answer(status)
    driver.scheduler.clear_auth_pauses()
    assert driver.waits_s() == REFUSED_PAUSE_S


def test_soonest_request_respects_the_rate_limit() -> None:
    driver = _SchedulerDriver()
    driver.answer()
    free_ns = driver.now_ns + int(MIN_INTERVAL_S * NS)
    assert driver.scheduler.soonest(RestCall.STATUS) == ScheduledCall(RestCall.STATUS, free_ns)
    driver.answer(429)
    assert driver.scheduler.soonest(RestCall.STATUS) == ScheduledCall(
        RestCall.STATUS, driver.now_ns + int(FIRST_LIMIT_PAUSE_S * NS)
    )


_STATUSES: Final = st.sampled_from([200, 200, 200, 401, 403, 404, 405, 429, 429, 500, 503, None])
_CALLS: Final = st.frozensets(st.sampled_from(RestCall))
_HAPPENINGS: Final = st.lists(
    st.tuples(
        st.sampled_from(["answer", "answer", "cancel", "stand still", "want", "another token"]),
        _STATUSES,
        st.sampled_from([0.0, 0.01, 0.5, 1.0, 2.0, 8.0, 100.0]),
        _CALLS,
        st.booleans(),
    ),
    max_size=60,
)


@pytest.mark.slow
@pytest.mark.fuzz
@given(_HAPPENINGS)
def test_rate_limit_is_respected_in_any_sequence(
    happenings: list[tuple[str, int | None, float, frozenset[RestCall], bool]],
) -> None:
    driver = _SchedulerDriver()
    quiet_until_ns = started_ns = 0
    for action, status, seconds, calls, is_at_once in happenings:
        driver.now_ns += int(seconds * NS)
        if action == "want":
            driver.scheduler.calls = calls
        elif action == "another token":
            driver.scheduler.clear_auth_pauses()
        if action not in {"answer", "cancel"}:
            continue
        next_call = driver.scheduler.soonest(RestCall.STATUS) if is_at_once else driver.scheduler.next_call(NONE)
        if next_call is None:
            assert not driver.scheduler.calls
            continue
        assert is_at_once or next_call.call in driver.scheduler.calls
        driver.now_ns = max(driver.now_ns, next_call.at_ns)
        assert driver.now_ns - started_ns >= MIN_INTERVAL_S * NS
        assert driver.now_ns >= quiet_until_ns
        started_ns = driver.now_ns
        request = driver.scheduler.start(next_call.call, "token", driver.now_ns)
        driver.now_ns += int(seconds * NS)
        if action == "cancel":
            assert driver.scheduler.cancel() is not None
            continue
        driver.scheduler.end(request.number, status, driver.now_ns)
        if status == 429:
            quiet_until_ns = driver.now_ns + int(FIRST_LIMIT_PAUSE_S * NS)


@pytest.mark.slow
@pytest.mark.fuzz
@given(_CALLS.filter(bool), st.lists(_STATUSES, max_size=40), st.lists(st.sampled_from([0.0, 0.3, 8.0]), min_size=1))
def test_every_polled_resource_is_requested_eventually(
    polled_calls: frozenset[RestCall], statuses: list[int | None], answer_times_s: list[float]
) -> None:
    driver = _SchedulerDriver(polled_calls)
    for i, status in enumerate(statuses):
        driver.answer(status, after_s=answer_times_s[i % len(answer_times_s)])
    after_ns = driver.now_ns + int((REFUSED_PAUSE_S + MAX_LIMIT_PAUSE_S) * NS)
    driver.starts.clear()
    for i in range(1000):
        driver.answer(200, after_s=answer_times_s[i % len(answer_times_s)])
        if driver.now_ns > after_ns + max(POLL_INTERVALS_S.values()) * NS:
            break
    assert {call for _, call in driver.starts} == polled_calls
    # Check the last two minutes as well: slow responses must not starve a resource.
    last_ns = driver.starts[-1][0] - 2 * int(max(POLL_INTERVALS_S.values()) * NS)
    assert {call for at_ns, call in driver.starts if at_ns > last_ns} == polled_calls
