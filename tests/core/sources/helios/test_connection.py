"""Connection state transitions: WebSocket lifecycle, retries and user commands."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.helios.connection import STABLE_S
from helios_desktop.core.sources.helios.effects import (
    CancelLogin,
    CloseSocket,
    Connect,
    Disconnect,
    FirstFrame,
    LogIn,
    LoginFailed,
    OpenSocket,
    Refresh,
    Send,
    SetSubscription,
    SocketClosed,
    SocketOpened,
    StartRead,
    TokenReceived,
    Wake,
)
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S
from helios_protocol.endpoints import LOGIN_PATHS, LoginResponse, RestCall
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.core.sources.helios.connection_driver import START_NS, ConnectionDriver, connecting, live


def test_live_after_login_subscribe_and_first_frame() -> None:
    driver = ConnectionDriver()
    assert driver.give(Connect()) == [LogIn(1, LOGIN_PATHS[0])]
    assert driver.give(TokenReceived(1, LoginResponse("t", expires_in=900))) == [OpenSocket(1, "t")]
    assert driver.give(SocketOpened(1)) == [Send(1, subscribe_frame(ALL_TOPICS)), Send(1, PING_FRAME)]
    assert driver.give(FirstFrame(1)) == []
    assert [change.phase for change in driver.changes] == [
        Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE,
    ]  # fmt: skip
    assert driver.changes[0].cause is Cause.ASKED
    assert driver.last.token_expires_at_ns == START_NS + 900 * NS


def test_repr_of_effects_contains_no_secret() -> None:
    assert "given" not in repr(OpenSocket(1, "given"))
    assert "given" not in repr(Refresh(1, "given"))
    assert "given" not in repr(StartRead(1, RestCall.STATUS, "given"))


@pytest.mark.parametrize("cause", [Cause.NOT_ADMIN, Cause.NOT_FOUND, Cause.NOT_HELIOS])
def test_permanent_errors_stop_the_first_connection(cause: Cause) -> None:
    driver = connecting(token="given")
    driver.lose_for_good(cause)
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == cause


@pytest.mark.parametrize(
    ("cause", "phase"),
    [
        (Cause.NOT_ADMIN, Phase.REJECTED),
        (Cause.NOT_FOUND, Phase.REJECTED),
        (Cause.NOT_HELIOS, Phase.BACKOFF),
        (Cause.TLS, Phase.BACKOFF),
    ],
)
def test_unexpected_response_is_retried_after_success(cause: Cause, phase: Phase) -> None:
    driver = live(token="given")
    driver.lose()
    driver.wake()
    driver.lose_for_good(cause)
    assert driver.last.phase is phase


@pytest.mark.parametrize(
    "cause",
    [Cause.UNKNOWN_HOST, Cause.REFUSED, Cause.UNREACHABLE, Cause.TIMEOUT, Cause.SERVER_ERROR, Cause.SERVER_CLOSED],
)
def test_temporary_connection_errors_are_retried(cause: Cause) -> None:
    driver = connecting(token="given")
    driver.lose_for_good(cause)
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.cause == cause
    assert driver.last.attempt == 1
    assert driver.last.retry_at_ns == driver.connection.deadline_ns
    assert driver.give(Wake(), after_s=0.5) == []
    assert driver.wake() == [OpenSocket(2, "given")]


def test_password_is_not_sent_unencrypted_without_permission() -> None:
    driver = ConnectionDriver(may_send_secrets=False)
    assert driver.give(Connect()) == []
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.PLAIN_TEXT


def test_backoff_is_exponential_with_jitter_and_a_maximum() -> None:
    first_s: list[float] = []
    late_s: list[float] = []
    for seed in range(200):
        driver = connecting(token="given", seed=seed)
        for attempt in range(12):
            driver.lose(Cause.REFUSED)
            assert driver.last.attempt == attempt + 1
            assert driver.last.retry_at_ns is not None
            wait_s = (driver.last.retry_at_ns - driver.now_ns) / NS
            assert 1 <= wait_s <= MAX_BACKOFF_S
            if attempt in {0, 11}:
                (first_s if attempt == 0 else late_s).append(wait_s)
            driver.wake()
    assert max(first_s) <= 2
    assert max(late_s) > 0.9 * MAX_BACKOFF_S
    assert min(late_s) < 0.2 * MAX_BACKOFF_S
    assert len(set(late_s)) > 150


def test_socket_is_current_until_disconnect() -> None:
    driver = ConnectionDriver(token="given")
    current_flags = [driver.connection.is_current(1)]
    for wish in (Connect(), SocketOpened(1), Disconnect()):
        driver.give(wish)
        current_flags.append(driver.connection.is_current(1))
        assert not driver.connection.is_current(2)
    assert current_flags == [False, True, True, False]


def test_attempts_reset_on_disconnect_not_backoff_skip() -> None:
    driver = ConnectionDriver(token="given")
    for is_offline_before, attempt in ((False, 1), (False, 2), (True, 1)):
        if is_offline_before:
            driver.give(Disconnect())
        driver.give(Connect())
        driver.lose_for_good(Cause.REFUSED)
        assert driver.last.phase == Phase.BACKOFF
        assert driver.last.attempt == attempt


def test_rejection_counts_as_a_failed_attempt() -> None:
    driver = connecting(token="given")
    for attempt in (1, 2):
        driver.lose_for_good(Cause.REFUSED)
        assert driver.last.phase == Phase.BACKOFF
        assert driver.last.attempt == attempt
        driver.wake()
    driver.lose_for_good(Cause.NOT_ADMIN)
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.attempt == 3


@pytest.mark.parametrize(("lived_s", "attempt"), [(STABLE_S - 1, 4), (STABLE_S, 1)])
def test_costly_failure_attempts_reset_only_when_stable(lived_s: float, attempt: int) -> None:
    driver = connecting(token="given")
    for _ in range(3):
        driver.lose(Cause.REFUSED)
        driver.wake()
    driver.open()
    assert driver.last.attempt == 0
    driver.live_for(lived_s)
    driver.lose(Cause.MESSAGE_TOO_BIG)
    assert driver.last.attempt == attempt


def test_reconnect_now_skips_the_backoff() -> None:
    driver = connecting(token="given")
    driver.lose(Cause.REFUSED)
    assert driver.give(Connect()) == [OpenSocket(2, "given")]
    assert driver.give(Connect()) == []


def test_reconnect_now_retries_a_rejected_login() -> None:
    driver = connecting()
    driver.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS)))
    assert driver.give(Connect()) == [LogIn(2, LOGIN_PATHS[0])]


def test_disconnect_cancels_a_login() -> None:
    driver = connecting()
    assert driver.give(Disconnect()) == [CancelLogin(1)]
    assert driver.give(TokenReceived(1, LoginResponse("late"))) == []
    assert driver.last.phase is Phase.CLOSED
    assert driver.connection.deadline_ns is None


def test_socket_with_a_message_is_closed_immediately() -> None:
    driver = live(token="given")
    assert driver.give(Disconnect()) == [CloseSocket(1)]
    assert driver.give(SetSubscription(ALL_TOPICS)) == []
    assert driver.connection.deadline_ns is None
    assert not driver.connection.accept_frame(1, driver.now_ns)


def test_silent_socket_closes_after_minimum_age() -> None:
    driver = connecting(token="given")
    driver.give(SocketOpened(1))
    assert driver.give(Disconnect(), after_s=0.1) == []
    assert driver.last.phase is Phase.CLOSED
    assert driver.wake() == [CloseSocket(1)]
    assert driver.now_ns == START_NS + int(MIN_SOCKET_AGE_S * NS)
    assert driver.give(FirstFrame(1)) == []

    other = connecting(token="given")
    other.give(SocketOpened(1))
    other.give(Disconnect())
    assert other.give(FirstFrame(1), after_s=0.1) == [CloseSocket(1)]


def test_late_socket_closes_after_minimum_age() -> None:
    driver = connecting(token="given")
    assert driver.give(Disconnect()) == []
    assert driver.give(SocketOpened(1), after_s=3) == []
    assert driver.wake() == [CloseSocket(1)]
    assert driver.now_ns == START_NS + int((3 + MIN_SOCKET_AGE_S) * NS)


def test_next_socket_opens_after_the_previous_one_has_closed() -> None:
    driver = live(token="given")
    driver.give(Disconnect())
    assert driver.give(Connect()) == []
    assert driver.last.phase is Phase.CONNECTING
    assert driver.give(SocketClosed(1, Failure(Cause.SERVER_CLOSED))) == [OpenSocket(2, "given")]


def test_late_inputs_of_an_older_socket_are_ignored() -> None:
    driver = live(token="given")
    driver.lose()
    driver.wake()
    count = len(driver.changes)
    for stale_input in (SocketOpened(1), FirstFrame(1), SocketClosed(1, Failure(Cause.NOT_ADMIN))):
        assert driver.give(stale_input) == []
    assert not driver.connection.accept_frame(1, driver.now_ns)
    assert len(driver.changes) == count


def test_subscription_is_sent_at_once_and_on_reconnect() -> None:
    topics = frozenset({Topic.LATENCY})
    driver = ConnectionDriver(token="given")
    assert driver.give(SetSubscription(ALL_TOPICS)) == []
    driver.go_live()
    assert driver.give(SetSubscription(topics)) == [Send(1, subscribe_frame(topics))]
    driver.lose()
    driver.wake()
    assert driver.give(SocketOpened(2))[0] == Send(2, subscribe_frame(topics))
