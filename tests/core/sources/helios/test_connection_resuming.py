"""Resuming where the last socket closed, and the close codes of our own gateway."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.sources.helios.connection import STABLE_S
from helios_desktop.core.sources.helios.connection_io import (
    CloseSocket,
    Connect,
    Disconnect,
    Effect,
    FirstFrame,
    LogIn,
    LoginFailed,
    OpenSocket,
    ResumeCursor,
    SetSubscription,
    SocketClosed,
    SocketOpened,
    TokenReceived,
    parse_resume_cursor,
)
from helios_desktop.core.sources.helios.rest import LoginAnswer
from helios_desktop.core.sources.helios.timers import SUSPENDED_S
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S
from tests.core.sources.helios.connection_driver import ConnectionBench

PLACE = ResumeCursor("0123456789abcdef", 42)


def end(bench: ConnectionBench, cause: Cause = Cause.SERVER_CLOSED, last: ResumeCursor | None = None) -> list[Effect]:
    """Close the socket; `last` is the position of its last message."""
    return bench.give(SocketClosed(bench.connection.epoch, Failure(cause, "said so"), last))


def log_in(bench: ConnectionBench, effects: list[Effect]) -> list[Effect]:
    """Answer the only effect, which must be a login."""
    [call] = effects
    assert isinstance(call, LogIn)
    return bench.give(TokenReceived(call.number, LoginAnswer("another", expires_in=900)))


def test_resume_cursor_is_boot_and_number_of_a_message() -> None:
    text = '{"type":"pong","timestamp":"2026-11-23T08:21:38Z","boot":"0123456789abcdef","seq":42,"prev":40}'
    assert parse_resume_cursor(text) == PLACE
    assert str(PLACE) == "0123456789abcdef:42"
    assert parse_resume_cursor('{"boot":"a","seq":1}') == ResumeCursor("a", 1)


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        "no message",
        '{"type":"pong","timestamp":"2026-11-23T08:21:38Z"}',
        '{"boot":"a"}',
        '{"seq":42}',
        '{"boot":"a","seq":0}',
        '{"boot":"a","seq":-1}',
        '{"boot":"a","seq":1.5}',
        '{"boot":"a","seq":true}',
        '{"boot":"a","seq":1000000000000000000}',
        '{"boot":7,"seq":42}',
        '{"boot":"","seq":42}',
        '{"boot":"a b","seq":42}',
        '{"boot":"a&token=b","seq":42}',
        '{"boot":"\\ud800","seq":42}',
        '{"boot":"%s","seq":42}' % ("a" * 65),
        '{"boot":"a","seq":42,"data":%s' % ("[" * 100_000),
    ],
)
def test_invalid_messages_have_no_resume_cursor(text: str) -> None:
    assert parse_resume_cursor(text) is None


def test_next_socket_resumes_after_the_last_message() -> None:
    bench = ConnectionBench(token="given")
    assert bench.give(Connect()) == [OpenSocket(1, "given")]
    bench.open()
    end(bench, last=PLACE)
    assert bench.wake() == [OpenSocket(2, "given", PLACE)]


def test_gateway_without_message_numbers_is_not_asked_to_resume() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench)
    assert bench.wake() == [OpenSocket(2, "given")]


def test_socket_without_messages_keeps_the_resume_cursor() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench, last=PLACE)
    bench.wake()
    end(bench, Cause.REFUSED)
    assert bench.wake() == [OpenSocket(3, "given", PLACE)]


def test_resume_cursor_is_dropped_if_the_next_gateway_has_no_numbers() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench, last=PLACE)
    bench.wake()
    bench.open()
    end(bench)
    assert bench.wake() == [OpenSocket(3, "given")]


def test_resume_cursor_is_dropped_if_the_server_is_not_a_gateway() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench, last=PLACE)
    bench.wake()
    bench.lose_for_good(Cause.NOT_HELIOS)
    assert bench.wake() == [OpenSocket(3, "given")]


def test_changed_subscription_drops_the_resume_cursor() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench, last=PLACE)
    bench.give(SetSubscription(ALL_TOPICS))
    assert bench.wake() == [OpenSocket(2, "given", PLACE)]
    end(bench, Cause.REFUSED)
    bench.give(SetSubscription(frozenset({Topic.STATUS})))
    assert bench.wake() == [OpenSocket(3, "given")]


def test_expired_session_is_renewed_by_login_and_resumed() -> None:
    bench = ConnectionBench()
    bench.go_live()
    wanted = end(bench, Cause.LOGIN_EXPIRED, PLACE)
    assert (bench.last.phase, bench.last.detail) == (Phase.AUTHENTICATING, "said so")
    assert log_in(bench, wanted) == [OpenSocket(2, "another", PLACE)]
    assert bench.last.phase is Phase.CONNECTING
    bench.open()


def test_repeatedly_expired_sessions_are_retried_with_backoff() -> None:
    bench = ConnectionBench()
    bench.go_live()
    log_in(bench, end(bench, Cause.LOGIN_EXPIRED))
    for attempt in range(1, 6):
        bench.open()
        assert end(bench, Cause.LOGIN_EXPIRED) == []
        assert (bench.last.phase, bench.last.cause, bench.last.attempt) == (
            Phase.BACKOFF, Cause.LOGIN_EXPIRED, attempt,
        )  # fmt: skip
        log_in(bench, bench.wake())


def test_session_that_expires_before_any_message_is_retried_with_backoff() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.live_for(STABLE_S)
    log_in(bench, end(bench, Cause.LOGIN_EXPIRED))
    assert end(bench, Cause.LOGIN_EXPIRED) == []
    assert bench.last.phase is Phase.BACKOFF


def test_expired_session_is_renewed_immediately_after_a_stable_connection() -> None:
    bench = ConnectionBench()
    bench.go_live()
    for _ in range(3):
        bench.live_for(STABLE_S)
        log_in(bench, end(bench, Cause.LOGIN_EXPIRED))
        bench.open()
    assert Phase.BACKOFF not in [change.phase for change in bench.changes]


def test_rejected_new_token_after_an_expired_session_needs_the_user() -> None:
    bench = ConnectionBench()
    bench.go_live()
    log_in(bench, end(bench, Cause.LOGIN_EXPIRED))
    end(bench, Cause.BAD_CREDENTIALS)
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.BAD_CREDENTIALS)


def test_rejected_password_after_an_expired_session_needs_the_user() -> None:
    bench = ConnectionBench()
    bench.go_live()
    [call] = end(bench, Cause.LOGIN_EXPIRED)
    assert isinstance(call, LogIn)
    bench.give(LoginFailed(call.number, Failure(Cause.BAD_CREDENTIALS)))
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.BAD_CREDENTIALS)


def test_expired_given_token_needs_the_user() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    assert end(bench, Cause.LOGIN_EXPIRED) == []
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.LOGIN_EXPIRED)
    assert bench.connection.deadline_ns is None


def test_revoked_session_needs_the_user_and_a_new_login() -> None:
    bench = ConnectionBench()
    bench.go_live()
    assert end(bench, Cause.REVOKED, PLACE) == []
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.REVOKED)
    assert bench.connection.deadline_ns is None
    assert log_in(bench, bench.give(Connect())) == [OpenSocket(2, "another", PLACE)]


def test_session_revoked_during_a_suspension_needs_the_user() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.now_ns += int(2 * SUSPENDED_S * NS)
    end(bench, Cause.REVOKED)
    assert bench.last.phase is Phase.REJECTED


def test_connection_closed_for_slowness_is_retried() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    assert end(bench, Cause.TOO_SLOW, PLACE) == []
    assert (bench.last.phase, bench.last.cause, bench.last.attempt) == (Phase.BACKOFF, Cause.TOO_SLOW, 1)
    assert bench.last.retry_at_ns is not None
    assert bench.last.retry_at_ns - bench.now_ns <= 2 * NS
    assert bench.wake() == [OpenSocket(2, "given", PLACE)]


@pytest.mark.parametrize("seed", range(20))
def test_connection_closed_for_the_rate_limit_is_retried_after_a_long_backoff(seed: int) -> None:
    bench = ConnectionBench(token="given", seed=seed)
    bench.go_live()
    assert end(bench, Cause.TOO_MANY) == []
    assert bench.last.retry_at_ns is not None
    assert MAX_BACKOFF_S / 2 <= (bench.last.retry_at_ns - bench.now_ns) / NS <= MAX_BACKOFF_S
    assert bench.wake() == [OpenSocket(2, "given")]
    bench.open()
    end(bench, Cause.TOO_MANY)
    assert bench.last.attempt == 2


def test_close_code_of_an_unwanted_socket_is_ignored() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.now_ns += 60 * NS
    assert CloseSocket(1) in bench.wake()
    assert bench.last.phase is Phase.BACKOFF
    count = len(bench.changes)
    assert end(bench, Cause.REVOKED, PLACE) == []
    assert len(bench.changes) == count


def test_unwanted_socket_without_messages_keeps_the_resume_cursor() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    end(bench, last=PLACE)
    assert bench.wake() == [OpenSocket(2, "given", PLACE)]
    bench.give(Disconnect())
    bench.give(SocketOpened(2))
    # The frame is dropped because the socket is unwanted, so it does not change the resume cursor.
    bench.give(FirstFrame(2))
    assert not bench.connection.accept_frame(2, bench.now_ns)
    bench.give(SocketClosed(2, Failure(Cause.SERVER_CLOSED), None))
    assert bench.give(Connect()) == [OpenSocket(3, "given", PLACE)]
