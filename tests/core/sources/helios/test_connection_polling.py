"""A connection's REST polling, alongside a live WebSocket or as a fallback for a blocked one."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.helios.connection import MAX_FAILED_POLLS, SOCKET_RETRY_S
from helios_desktop.core.sources.helios.effects import (
    CancelRead,
    CloseSocket,
    Connect,
    Disconnect,
    FirstFrame,
    LogIn,
    LoginFailed,
    OpenSocket,
    Poll,
    ReadEnded,
    Refresh,
    Send,
    SocketClosed,
    SocketOpened,
    StartRead,
    TokenReceived,
    Wake,
)
from helios_desktop.core.sources.helios.timers import (
    FIRST_LIMIT_PAUSE_S,
    MIN_INTERVAL_S,
    POLL_INTERVALS_S,
    REFUSED_PAUSE_S,
)
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import LOGIN_PATHS, LoginResponse, RestCall
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS
from tests.core.sources.helios.connection_driver import START_NS, ConnectionDriver, connecting, live

STATUS: Final = RestCall.STATUS
LATENCY: Final = frozenset({RestCall.LATENCY})
REFUSED: Final = Failure(Cause.BAD_CREDENTIALS, "401 Invalid token")
FORBIDDEN: Final = Failure(Cause.NOT_ADMIN, "403 Forbidden")
BROKEN: Final = Failure(Cause.SERVER_ERROR, "500 Failed to get cluster status: boom")
LIMITED: Final = Failure(Cause.SERVER_ERROR, "429 Rate limit exceeded")
NO_RAFT: Final = Failure(Cause.RAFT_NOT_ENABLED, "503 Raft not enabled")
NOT_THERE: Final = Failure(Cause.NOT_FOUND, "404 page not found")


def polling(*, has_token: bool = True, has_login: bool | None = None) -> ConnectionDriver:
    """Return a connection that polls over REST because its WebSocket is blocked."""
    driver = ConnectionDriver(token="given" if has_token else "", has_login=has_login)
    effects = driver.give(Connect())
    if effects == [LogIn(1, LOGIN_PATHS[0])]:
        driver.give(TokenReceived(1, LoginResponse("token", expires_in=900)))
    driver.block()
    return driver


def reads_of(effects: Sequence[object]) -> list[StartRead]:
    return [effect for effect in effects if isinstance(effect, StartRead)]


# In addition to a live WebSocket


def test_rest_is_not_polled_before_the_connection_is_live() -> None:
    driver = ConnectionDriver(token="given")
    assert driver.give(Poll(LATENCY)) == []
    assert driver.give(Connect()) == [OpenSocket(1, "given")]
    assert driver.give(SocketOpened(1)) == [Send(1, subscribe_frame(ALL_TOPICS)), Send(1, PING_FRAME)]
    assert driver.give(FirstFrame(1)) == [StartRead(1, RestCall.LATENCY, "given")]


def test_polls_immediately_then_at_interval() -> None:
    driver = live(token="given")
    assert driver.give(Poll(LATENCY)) == [StartRead(1, RestCall.LATENCY, "given")]
    assert driver.give(ReadEnded(1, 200), after_s=0.2) == []
    assert reads_of(driver.live_for(4.7)) == []
    assert reads_of(driver.live_for(0.1)) == [StartRead(2, RestCall.LATENCY, "given")]


def test_polling_stops_when_it_is_no_longer_requested() -> None:
    driver = live(token="given")
    driver.give(Poll(LATENCY))
    driver.give(ReadEnded(1, 200))
    driver.give(Poll(frozenset()))
    assert reads_of(driver.live_for(60)) == []


def test_rest_requests_use_the_current_token() -> None:
    driver = ConnectionDriver()
    driver.give(Poll(LATENCY))
    driver.go_live()
    driver.give(ReadEnded(1, 200))
    renewals: list[object] = []
    while not renewals:
        effects = driver.live_for(5)
        for request in reads_of(effects):
            assert request.token == "token"
            driver.give(ReadEnded(request.number, 200))
        renewals = [effect for effect in effects if isinstance(effect, Refresh)]
    driver.give(TokenReceived(2, LoginResponse("t2")))
    [request] = reads_of(driver.live_for(5))
    assert request.token == "t2"


def test_rest_request_is_cancelled_when_the_socket_closes() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(LATENCY))
    driver.go_live()
    assert driver.lose() == [CancelRead(1)]
    count = len(driver.changes)
    assert driver.give(ReadEnded(1, 401, REFUSED)) == []
    assert len(driver.changes) == count


def test_unauthorized_rest_request_renews_the_token_once() -> None:
    driver = ConnectionDriver()
    driver.give(Poll(LATENCY))
    driver.go_live()
    assert driver.give(ReadEnded(1, 401, REFUSED)) == [Refresh(2, "refresh")]
    assert driver.connection.phase is Phase.LIVE
    driver.give(TokenReceived(2, LoginResponse("t2", expires_in=500)))
    assert driver.live_for(6)[-1] == StartRead(2, RestCall.LATENCY, "t2")
    assert driver.give(ReadEnded(2, 401, REFUSED)) == []
    assert all(effect == Send(1, PING_FRAME) for effect in driver.live_for(400))
    # After the next regular renewal the request is sent again, and if it is refused, the token is renewed again.
    assert Refresh(3, "refresh") in driver.live_for(60)
    [request] = reads_of(driver.give(TokenReceived(3, LoginResponse("t3", expires_in=900))))
    assert request.token == "t3"
    assert driver.give(ReadEnded(request.number, 401, REFUSED)) == [Refresh(4, "refresh")]


def test_rest_401_renews_token_again_after_reconnect() -> None:
    driver = ConnectionDriver()
    driver.give(Poll(LATENCY))
    driver.go_live()
    driver.give(ReadEnded(1, 401, REFUSED))
    driver.give(TokenReceived(2, LoginResponse("t2")))
    driver.live_for(6)
    driver.give(ReadEnded(2, 401, REFUSED))
    driver.lose()
    while driver.connection.phase is not Phase.CONNECTING:
        driver.wake()
    driver.open()
    assert [request.number for request in reads_of(driver.live_for(600))] == [3]
    assert driver.give(ReadEnded(3, 401, REFUSED)) == [Refresh(3, "refresh")]


def test_rest_401_for_previous_token_is_ignored() -> None:
    driver = live()
    driver.live_for(838)
    effects = driver.give(Poll(LATENCY))
    assert effects == [StartRead(1, RestCall.LATENCY, "token")]
    assert Refresh(2, "refresh") in driver.live_for(3)
    driver.give(TokenReceived(2, LoginResponse("t2")))
    assert driver.give(ReadEnded(1, 401, REFUSED)) == []
    assert StartRead(2, RestCall.LATENCY, "t2") in driver.live_for(6)


def test_rest_refusal_lists_missing_data_while_live() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(frozenset({RestCall.LATENCY, RestCall.UPTIME_HISTORY})))
    driver.go_live()
    assert driver.give(ReadEnded(1, 401, REFUSED)) == []
    assert driver.last.phase == Phase.LIVE
    assert driver.last.cause == Cause.REST_REFUSED
    assert driver.last.detail == "latency, uptime history"
    assert len(driver.changes) == 4  # connecting, syncing, live, rejected


def test_rest_success_clears_refusal() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(LATENCY))
    driver.go_live()
    driver.give(ReadEnded(1, 403, FORBIDDEN))
    assert driver.last.detail == "latency"
    [retry] = reads_of(driver.live_for(REFUSED_PAUSE_S))
    driver.give(ReadEnded(retry.number, 200))
    assert driver.last.phase == Phase.LIVE
    assert driver.last.cause == Cause.NONE


def test_a_refused_renewal_is_shown_while_the_websocket_is_live() -> None:
    driver = ConnectionDriver(token="given", has_login=True)
    driver.give(Poll(LATENCY))
    driver.go_live()
    [login] = driver.give(ReadEnded(1, 401, REFUSED))
    assert isinstance(login, LogIn)
    driver.give(LoginFailed(login.number, Failure(Cause.BAD_CREDENTIALS, "401 Invalid credentials")))
    assert driver.last.phase == Phase.LIVE
    assert driver.last.cause == Cause.BAD_CREDENTIALS
    assert driver.last.detail == "401 Invalid credentials; missing data: latency"
    assert driver.give(Connect()) == [LogIn(2, LOGIN_PATHS[0])]
    driver.give(TokenReceived(2, LoginResponse("fresh")))
    assert driver.changes[-1].cause == Cause.NONE
    assert driver.give(Connect()) == []


def test_a_new_token_ends_a_rest_refusal() -> None:
    driver = ConnectionDriver()
    driver.give(Poll(LATENCY))
    driver.go_live()
    [renewal] = driver.give(ReadEnded(1, 401, REFUSED))
    assert driver.last.cause is Cause.REST_REFUSED
    assert isinstance(renewal, Refresh)
    driver.give(TokenReceived(renewal.number, LoginResponse("fresh")))
    assert (driver.last.phase, driver.last.cause) == (Phase.LIVE, Cause.NONE)


def test_retry_after_is_respected_by_the_next_rest_request() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(LATENCY))
    driver.go_live()
    driver.give(ReadEnded(1, 429, replace(LIMITED, retry_after_s=90)))
    assert reads_of(driver.live_for(89)) == []
    assert len(reads_of(driver.live_for(1))) == 1


def test_rest_401_without_login_is_not_retried() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(LATENCY))
    driver.go_live()
    assert driver.give(ReadEnded(1, 401, REFUSED)) == []
    assert driver.last.phase is Phase.LIVE
    assert reads_of(driver.live_for(60)) == []


@pytest.mark.parametrize("failure", [NOT_THERE, BROKEN, NO_RAFT, LIMITED])
def test_other_rest_errors_do_not_affect_a_live_connection(failure: Failure) -> None:
    driver = ConnectionDriver()
    driver.give(Poll(frozenset({STATUS})))
    driver.go_live()
    count = len(driver.changes)
    assert driver.give(ReadEnded(1, int(failure.detail[:3]), failure)) == []
    assert len(driver.changes) == count


def test_hanging_rest_request_delays_others_until_its_timeout() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(frozenset({RestCall.LATENCY, RestCall.UPTIME_HISTORY})))
    driver.go_live()
    driver.give(ReadEnded(1, 200))
    assert reads_of(driver.live_for(MIN_INTERVAL_S)) == [StartRead(2, RestCall.UPTIME_HISTORY, "given")]
    assert reads_of(driver.live_for(8)) == []
    assert driver.give(ReadEnded(2, None, Failure(Cause.TIMEOUT))) == [StartRead(3, RestCall.LATENCY, "given")]
    assert driver.connection.phase is Phase.LIVE


# Diagnosis of a blocked WebSocket


@pytest.mark.parametrize(
    "cause", [Cause.NOT_HELIOS, Cause.SERVER_ERROR, Cause.NOT_FOUND, Cause.TIMEOUT, Cause.UNREACHABLE]
)
def test_status_is_polled_over_rest_if_the_websocket_is_blocked(cause: Cause) -> None:
    driver = connecting(token="given")
    assert driver.lose(cause, "as the proxy says") == [StartRead(1, STATUS, "given")]
    assert driver.last.phase is Phase.CONNECTING
    assert driver.give(ReadEnded(1, 200)) == []
    assert (driver.last.phase, driver.last.cause, driver.last.detail, driver.last.attempt) == (
        Phase.POLLING, Cause.SOCKET_BLOCKED, "as the proxy says", 0,
    )  # fmt: skip


@pytest.mark.parametrize(
    "cause", [Cause.REFUSED, Cause.UNKNOWN_HOST, Cause.TLS, Cause.NOT_ADMIN, Cause.BAD_CREDENTIALS]
)
def test_no_rest_diagnosis_without_proxy(cause: Cause) -> None:
    driver = connecting(token="given")
    assert driver.lose(cause) == []
    assert driver.last.cause is cause


def test_blocked_websocket_is_not_diagnosed_without_a_token() -> None:
    driver = connecting(has_login=False)
    assert driver.lose(Cause.NOT_HELIOS) == []
    assert driver.last.phase is Phase.REJECTED


def test_websocket_that_was_open_is_not_considered_blocked() -> None:
    driver = connecting(token="given")
    driver.give(SocketOpened(1))
    assert driver.lose(Cause.SERVER_ERROR) == []
    assert driver.last.phase is Phase.BACKOFF


@pytest.mark.parametrize("answer", [None, NOT_THERE, BROKEN])
@pytest.mark.parametrize(("cause", "phase"), [(Cause.NOT_FOUND, Phase.REJECTED), (Cause.SERVER_ERROR, Phase.BACKOFF)])
def test_websocket_failure_is_reported_if_rest_fails_too(answer: Failure | None, cause: Cause, phase: Phase) -> None:
    driver = connecting(token="given")
    driver.lose(cause, "404 Node not found: node9")
    status = None if answer is None else int(answer.detail[:3])
    driver.give(ReadEnded(1, status, answer or Failure(Cause.REFUSED)))
    assert driver.last.phase == phase
    assert driver.last.cause == cause
    assert driver.last.detail == "404 Node not found: node9"


def test_gateway_without_raft_is_reported_and_retried() -> None:
    driver = connecting(token="given")
    driver.lose(Cause.NOT_HELIOS)
    driver.give(ReadEnded(1, 503, NO_RAFT))
    assert (driver.last.phase, driver.last.cause, driver.last.detail) == (
        Phase.BACKOFF, Cause.RAFT_NOT_ENABLED, "503 Raft not enabled",
    )  # fmt: skip


def test_rate_limited_diagnosis_is_retried_after_the_pause() -> None:
    driver = connecting(token="given")
    driver.lose(Cause.NOT_HELIOS)
    driver.give(ReadEnded(1, 429, LIMITED))
    limited_ns = driver.now_ns
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.cause == Cause.SERVER_ERROR
    driver.wake()
    if (early := driver.lose(Cause.NOT_HELIOS)) == []:
        early = driver.wake()
    assert early == [StartRead(2, STATUS, "given")]
    assert driver.now_ns - limited_ns >= FIRST_LIMIT_PAUSE_S * NS


def test_unauthorized_diagnosis_is_followed_by_one_login() -> None:
    driver = connecting(token="given", has_login=True)
    driver.lose(Cause.NOT_HELIOS)
    assert driver.give(ReadEnded(1, 401, REFUSED)) == [LogIn(1, LOGIN_PATHS[0])]
    assert driver.give(TokenReceived(1, LoginResponse("fresh"))) == [OpenSocket(2, "fresh")]
    driver.lose(Cause.NOT_HELIOS)
    driver.wake()
    driver.give(ReadEnded(2, 401, REFUSED))
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_disconnect_cancels_the_diagnosis() -> None:
    driver = connecting(token="given")
    driver.lose(Cause.NOT_HELIOS)
    assert driver.give(Disconnect()) == [CancelRead(1)]
    assert driver.give(ReadEnded(1, 200)) == []
    assert driver.last.phase is Phase.CLOSED
    assert driver.connection.deadline_ns is None


# Instead of a WebSocket


def test_polls_status_every_5_s_with_other_resources() -> None:
    driver = polling()
    began_ns = driver.now_ns
    driver.give(Poll(LATENCY))
    reads: list[tuple[float, RestCall]] = []
    while len(reads) < 6:
        request = driver.until_read()
        reads.append(((driver.now_ns - began_ns) / NS, request.call))
        driver.give(ReadEnded(request.number, 200))
    assert [call for _, call in reads] == [RestCall.LATENCY, STATUS] * 3
    assert [at_s for at_s, call in reads if call is STATUS] == pytest.approx([5, 10, 15], abs=0.1)


def test_websocket_is_retried_every_minute_while_polling() -> None:
    driver = polling()
    count = len(driver.changes)
    for epoch in (2, 3):
        began_ns = driver.now_ns
        effects: list[object] = []
        while not any(isinstance(effect, OpenSocket) for effect in effects):
            effects = [*driver.wake()]
            for request in reads_of(effects):
                effects += driver.give(ReadEnded(request.number, 200))
        assert OpenSocket(epoch, "given") in effects
        assert driver.now_ns - began_ns == SOCKET_RETRY_S * NS
        driver.lose(Cause.NOT_ADMIN)
    assert len(driver.changes) == count
    assert driver.connection.phase is Phase.POLLING


def test_polling_ends_when_the_websocket_opens() -> None:
    driver = polling()
    assert driver.give(Connect()) == [OpenSocket(2, "given")]
    assert driver.connection.phase is Phase.POLLING
    assert driver.give(Connect()) == []
    driver.open()
    assert [change.phase for change in driver.changes[-2:]] == [Phase.SYNCING, Phase.LIVE]
    assert all(effect == Send(2, PING_FRAME) for effect in driver.live_for(100))


@pytest.mark.parametrize(
    ("status", "failure"),
    [(None, Failure(Cause.TIMEOUT, "no answer in time")), (500, BROKEN), (404, NOT_THERE), (503, NO_RAFT)],
)
def test_three_failed_polls_in_a_row_lose_the_connection(status: int | None, failure: Failure) -> None:
    driver = polling()
    for good_or_not in (status, status, 200, status, status):
        driver.poll_status(good_or_not, None if good_or_not == 200 else failure)
        assert driver.connection.phase is Phase.POLLING
    assert MAX_FAILED_POLLS == 3
    driver.poll_status(status, failure)
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.cause == failure.cause
    assert driver.last.detail == failure.detail


def test_failed_polls_are_reset_when_polling_starts_again() -> None:
    driver = polling()
    for _spell in range(3):
        for _ in range(MAX_FAILED_POLLS):
            assert driver.connection.phase is Phase.POLLING
            driver.poll_status(500, BROKEN)
        assert driver.last.phase is Phase.BACKOFF
        assert driver.last.attempt == 1
        driver.wake()
        driver.block()


def test_attempts_restart_after_stable_polling() -> None:
    driver = connecting(token="given")
    for _ in range(3):
        driver.lose(Cause.REFUSED)
        driver.wake()
    driver.block()
    while driver.now_ns < START_NS + 60 * NS:
        driver.poll_status(200)
    for _ in range(MAX_FAILED_POLLS):
        driver.poll_status(500, BROKEN)
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.attempt == 1


def test_rate_limit_is_not_a_failed_poll() -> None:
    driver = polling()
    for _ in range(10):
        driver.poll_status(429, LIMITED)
    assert driver.connection.phase is Phase.POLLING


def test_only_status_requests_count_as_failed_polls() -> None:
    driver = polling()
    driver.give(Poll(LATENCY))
    for _ in range(20):
        request = driver.until_read()
        ok = request.call is STATUS
        driver.give(ReadEnded(request.number, 200 if ok else 500, None if ok else BROKEN))
    assert driver.connection.phase is Phase.POLLING


def test_unauthorized_poll_is_followed_by_one_login() -> None:
    driver = polling(has_login=True)
    assert driver.poll_status(401, REFUSED) == [LogIn(1, LOGIN_PATHS[0])]
    assert driver.give(TokenReceived(1, LoginResponse("fresh", expires_in=900))) == [OpenSocket(2, "fresh")]
    driver.block()
    assert driver.until_read().token == "fresh"


def test_unauthorized_poll_after_a_new_login_needs_the_user() -> None:
    driver = polling(has_login=True)
    driver.poll_status(401, REFUSED)
    driver.give(TokenReceived(1, LoginResponse("fresh", expires_in=900)))
    driver.lose(Cause.NOT_HELIOS)
    driver.wake()
    driver.give(ReadEnded(3, 401, REFUSED))
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_rejected_login_after_poll_401_needs_user() -> None:
    driver = polling(has_login=True)
    driver.poll_status(401, REFUSED)
    driver.give(LoginFailed(1, REFUSED))
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_unauthorized_poll_without_login_needs_the_user() -> None:
    driver = polling()
    driver.poll_status(401, REFUSED)
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_user_who_loses_the_admin_role_is_rejected() -> None:
    driver = polling()
    driver.poll_status(403, FORBIDDEN)
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.NOT_ADMIN


def test_websocket_attempt_is_not_cancelled_when_polling_ends() -> None:
    driver = polling(has_login=True)
    driver.give(Connect())
    assert driver.poll_status(401, REFUSED) == [LogIn(1, LOGIN_PATHS[0])]
    assert driver.give(SocketOpened(2)) == []
    assert driver.give(TokenReceived(1, LoginResponse("fresh"))) == []
    assert driver.connection.phase is Phase.CONNECTING
    assert driver.wake() == [CloseSocket(2)]
    assert driver.give(SocketClosed(2, Failure(Cause.SERVER_CLOSED))) == [OpenSocket(3, "fresh")]


def test_token_is_renewed_while_polling() -> None:
    driver = polling(has_token=False)
    effects: list[object] = []
    while LogIn(2, LOGIN_PATHS[0]) not in effects:
        effects = [*driver.wake()]
        for effect in effects:
            if isinstance(effect, StartRead):
                driver.give(ReadEnded(effect.number, 200))
            elif isinstance(effect, OpenSocket):
                driver.lose(Cause.NOT_HELIOS)
    driver.give(TokenReceived(2, LoginResponse("t2", expires_in=900)))
    assert (driver.last.phase, driver.last.cause, driver.last.detail) == (
        Phase.POLLING, Cause.SOCKET_BLOCKED, "400 Bad Request",
    )  # fmt: skip
    assert driver.last.token_expires_at_ns == driver.now_ns + 900 * NS


def test_disconnect_stops_polling() -> None:
    driver = polling()
    request = driver.until_read()
    assert driver.give(Disconnect()) == [CancelRead(request.number)]
    assert driver.last.phase is Phase.CLOSED
    assert driver.connection.deadline_ns is None


def test_missed_polls_are_not_made_up_for_after_a_suspension() -> None:
    driver = polling()
    effects = driver.give(Wake(), after_s=3600)
    assert [*effects] == [OpenSocket(2, "given"), StartRead(2, STATUS, "given")]
    driver.give(ReadEnded(2, 200))
    driver.lose(Cause.NOT_HELIOS)
    assert driver.connection.deadline_ns == driver.now_ns + POLL_INTERVALS_S[STATUS] * NS


def test_oversized_response_is_reported_until_success() -> None:
    driver = ConnectionDriver(token="given")
    driver.give(Poll(LATENCY))
    driver.go_live()
    driver.give(ReadEnded(1, None, Failure(Cause.MESSAGE_TOO_BIG, "more than 16.8 MB")))
    driver.live_for(60)
    driver.give(ReadEnded(2, 200))
    causes = [change.cause for change in driver.changes if change.phase is Phase.LIVE]
    assert causes == [Cause.NONE, Cause.MESSAGE_TOO_BIG, Cause.NONE]


def test_websocket_is_retried_although_a_poll_hangs() -> None:
    driver = polling()
    driver.until_read()
    assert driver.wake() == [OpenSocket(2, "given")]
    assert driver.now_ns == START_NS + SOCKET_RETRY_S * NS


# A gateway without a REST API


@pytest.mark.parametrize(("status", "failure"), [(401, REFUSED), (403, FORBIDDEN)])
def test_denied_status_request_is_no_login_problem(status: int, failure: Failure) -> None:
    driver = live()
    driver.give(Poll(frozenset({STATUS})))

    assert driver.give(ReadEnded(1, status, failure)) == []
    assert (driver.last.phase, driver.last.cause) == (Phase.LIVE, Cause.NONE)


@pytest.mark.parametrize(("status", "failure"), [(401, REFUSED), (403, FORBIDDEN)])
def test_denied_status_request_does_not_explain_a_failed_reconnect(status: int, failure: Failure) -> None:
    driver = live(token="given")
    driver.lose()
    driver.wake()
    [request] = reads_of(driver.lose(Cause.SERVER_ERROR))

    driver.give(ReadEnded(request.number, status, failure))

    assert (driver.last.phase, driver.last.cause) == (Phase.BACKOFF, Cause.SERVER_ERROR)
