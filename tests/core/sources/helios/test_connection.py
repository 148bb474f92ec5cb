"""Transitions of a connection: WebSocket, retries, and commands of the user."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.sources.helios.connection import STABLE_S
from helios_desktop.core.sources.helios.connection_io import (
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
)
from helios_desktop.core.sources.helios.rest import LOGIN_PATHS, LoginAnswer, RestCall
from helios_desktop.core.sources.helios.subscription import PING_FRAME, subscribe_frame
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S
from tests.core.sources.helios.connection_driver import START_NS, ConnectionBench


def test_connection_is_live_after_login_subscription_and_first_frame() -> None:
    bench = ConnectionBench()
    assert bench.give(Connect()) == [LogIn(1, LOGIN_PATHS[0])]
    assert bench.give(TokenReceived(1, LoginAnswer("t", expires_in=900))) == [OpenSocket(1, "t")]
    assert bench.give(SocketOpened(1)) == [Send(1, subscribe_frame(ALL_TOPICS)), Send(1, PING_FRAME)]
    assert bench.give(FirstFrame(1)) == []
    assert [change.phase for change in bench.changes] == [
        Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE,
    ]  # fmt: skip
    assert bench.changes[0].cause is Cause.ASKED
    assert bench.last.token_expires_at_ns == START_NS + 900 * NS


def test_repr_of_effects_contains_no_secret() -> None:
    assert "given" not in repr(OpenSocket(1, "given"))
    assert "given" not in repr(Refresh(1, "given"))
    assert "given" not in repr(StartRead(1, RestCall.STATUS, "given"))


@pytest.mark.parametrize("cause", [Cause.NOT_ADMIN, Cause.NOT_FOUND, Cause.NOT_HELIOS])
def test_permanent_errors_stop_the_first_connection(cause: Cause) -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.lose_for_good(cause)
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, cause)


@pytest.mark.parametrize(
    ("cause", "phase"),
    [
        (Cause.NOT_ADMIN, Phase.REJECTED),
        (Cause.NOT_FOUND, Phase.REJECTED),
        (Cause.NOT_HELIOS, Phase.BACKOFF),
        (Cause.TLS, Phase.BACKOFF),
    ],
)
def test_unexpected_responses_are_retried_if_the_gateway_has_worked_before(cause: Cause, phase: Phase) -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.lose()
    bench.wake()
    bench.lose_for_good(cause)
    assert bench.last.phase is phase


@pytest.mark.parametrize(
    "cause",
    [Cause.UNKNOWN_HOST, Cause.REFUSED, Cause.UNREACHABLE, Cause.TIMEOUT, Cause.SERVER_ERROR, Cause.SERVER_CLOSED],
)
def test_temporary_connection_errors_are_retried(cause: Cause) -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.lose_for_good(cause)
    assert (bench.last.phase, bench.last.cause, bench.last.attempt) == (Phase.BACKOFF, cause, 1)
    assert bench.last.retry_at_ns == bench.connection.deadline_ns
    assert bench.wake() == [OpenSocket(2, "given")]


def test_password_is_not_sent_unencrypted_without_permission() -> None:
    bench = ConnectionBench(may_send_secrets=False)
    assert bench.give(Connect()) == []
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.PLAIN_TEXT)


def test_backoff_is_exponential_with_jitter_and_a_maximum() -> None:
    first_s: list[float] = []
    late_s: list[float] = []
    for seed in range(200):
        bench = ConnectionBench(token="given", seed=seed)
        bench.give(Connect())
        for attempt in range(12):
            bench.lose(Cause.REFUSED)
            assert bench.last.attempt == attempt + 1
            assert bench.last.retry_at_ns is not None
            wait_s = (bench.last.retry_at_ns - bench.now_ns) / NS
            assert 1 <= wait_s <= MAX_BACKOFF_S
            if attempt in {0, 11}:
                (first_s if attempt == 0 else late_s).append(wait_s)
            bench.wake()
    assert max(first_s) <= 2
    assert max(late_s) > 0.9 * MAX_BACKOFF_S
    assert min(late_s) < 0.2 * MAX_BACKOFF_S
    assert len(set(late_s)) > 150


def test_socket_is_current_until_disconnect() -> None:
    bench = ConnectionBench(token="given")
    held = [bench.connection.is_current(1)]
    for wish in (Connect(), SocketOpened(1), Disconnect()):
        bench.give(wish)
        held.append(bench.connection.is_current(1))
        assert not bench.connection.is_current(2)
    assert held == [False, True, True, False]


def test_attempts_restart_after_disconnect_but_not_after_skipping_the_backoff() -> None:
    bench = ConnectionBench(token="given")
    for is_offline_before, attempt in ((False, 1), (False, 2), (True, 1)):
        if is_offline_before:
            bench.give(Disconnect())
        bench.give(Connect())
        bench.lose_for_good(Cause.REFUSED)
        assert (bench.last.phase, bench.last.attempt) == (Phase.BACKOFF, attempt)


def test_rejection_counts_as_a_failed_attempt() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    for attempt in (1, 2):
        bench.lose_for_good(Cause.REFUSED)
        assert (bench.last.phase, bench.last.attempt) == (Phase.BACKOFF, attempt)
        bench.wake()
    bench.lose_for_good(Cause.NOT_ADMIN)
    assert (bench.last.phase, bench.last.attempt) == (Phase.REJECTED, 3)


@pytest.mark.parametrize(("lived_s", "attempt"), [(STABLE_S - 1, 4), (STABLE_S, 1)])
def test_attempts_restart_only_after_a_stable_connection(lived_s: float, attempt: int) -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    for _ in range(3):
        bench.lose(Cause.REFUSED)
        bench.wake()
    bench.open()
    assert bench.last.attempt == 0
    bench.live_for(lived_s)
    bench.lose()
    assert bench.last.attempt == attempt


def test_reconnect_now_skips_the_backoff() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.lose(Cause.REFUSED)
    assert bench.give(Connect()) == [OpenSocket(2, "given")]
    assert bench.give(Connect()) == []


def test_reconnect_now_retries_a_rejected_login() -> None:
    bench = ConnectionBench()
    bench.give(Connect())
    bench.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS)))
    assert bench.give(Connect()) == [LogIn(2, LOGIN_PATHS[0])]


def test_disconnect_cancels_a_login() -> None:
    bench = ConnectionBench()
    bench.give(Connect())
    assert bench.give(Disconnect()) == [CancelLogin(1)]
    assert bench.give(TokenReceived(1, LoginAnswer("late"))) == []
    assert bench.last.phase is Phase.CLOSED
    assert bench.connection.deadline_ns is None


def test_socket_with_a_message_is_closed_immediately() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    assert bench.give(Disconnect()) == [CloseSocket(1)]
    assert bench.connection.deadline_ns is None
    assert not bench.connection.accept_frame(1, bench.now_ns)


def test_socket_without_a_message_is_closed_after_its_minimum_age() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    bench.give(SocketOpened(1))
    assert bench.give(Disconnect(), after_s=0.1) == []
    assert bench.last.phase is Phase.CLOSED
    assert bench.wake() == [CloseSocket(1)]
    assert bench.now_ns == START_NS + int(MIN_SOCKET_AGE_S * NS)
    assert bench.give(FirstFrame(1)) == []

    other = ConnectionBench(token="given")
    other.give(Connect())
    other.give(SocketOpened(1))
    other.give(Disconnect())
    assert other.give(FirstFrame(1), after_s=0.1) == [CloseSocket(1)]


def test_socket_that_opens_after_disconnect_is_closed_after_its_minimum_age() -> None:
    bench = ConnectionBench(token="given")
    bench.give(Connect())
    assert bench.give(Disconnect()) == []
    assert bench.give(SocketOpened(1), after_s=3) == []
    assert bench.wake() == [CloseSocket(1)]
    assert bench.now_ns == START_NS + int((3 + MIN_SOCKET_AGE_S) * NS)


def test_next_socket_opens_after_the_previous_one_has_closed() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.give(Disconnect())
    assert bench.give(Connect()) == []
    assert bench.last.phase is Phase.CONNECTING
    assert bench.give(SocketClosed(1, Failure(Cause.SERVER_CLOSED))) == [OpenSocket(2, "given")]


def test_late_inputs_of_an_older_socket_are_ignored() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.lose()
    bench.wake()
    count = len(bench.changes)
    for late in (SocketOpened(1), FirstFrame(1), SocketClosed(1, Failure(Cause.NOT_ADMIN))):
        assert bench.give(late) == []
    assert not bench.connection.accept_frame(1, bench.now_ns)
    assert len(bench.changes) == count


def test_subscription_is_sent_immediately_and_after_every_reconnect() -> None:
    topics = frozenset({Topic.LATENCY})
    bench = ConnectionBench(token="given")
    assert bench.give(SetSubscription(ALL_TOPICS)) == []
    bench.go_live()
    assert bench.give(SetSubscription(topics)) == [Send(1, subscribe_frame(topics))]
    bench.lose()
    bench.wake()
    assert bench.give(SocketOpened(2))[0] == Send(2, subscribe_frame(topics))
