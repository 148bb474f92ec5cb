"""Resuming where the last socket closed, and the close codes of our own gateway."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.sources.helios.connection import STABLE_S
from helios_desktop.core.sources.helios.effects import (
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
from helios_desktop.core.sources.helios.timers import SUSPENDED_S
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.retry import MAX_BACKOFF_S
from helios_protocol.endpoints import LoginResponse
from helios_protocol.timestamps import NS
from helios_protocol.topics import ALL_TOPICS, Topic
from tests.core.sources.helios.connection_driver import ConnectionDriver, live

PLACE = ResumeCursor("0123456789abcdef", 42)


def end(driver: ConnectionDriver, cause: Cause = Cause.SERVER_CLOSED, last: ResumeCursor | None = None) -> list[Effect]:
    """Close the socket; `last` is the position of its last message."""
    return driver.give(SocketClosed(driver.connection.epoch, Failure(cause, "said so"), last))


def log_in(driver: ConnectionDriver, effects: list[Effect]) -> list[Effect]:
    """Answer the only effect, which must be a login."""
    [call] = effects
    assert isinstance(call, LogIn)
    return driver.give(TokenReceived(call.number, LoginResponse("another", expires_in=900)))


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
    driver = ConnectionDriver(token="given")
    assert driver.give(Connect()) == [OpenSocket(1, "given")]
    driver.open()
    end(driver, last=PLACE)
    assert driver.wake() == [OpenSocket(2, "given", PLACE)]


def test_socket_without_messages_keeps_the_resume_cursor() -> None:
    driver = live(token="given")
    end(driver, last=PLACE)
    driver.wake()
    end(driver, Cause.REFUSED)
    assert driver.wake() == [OpenSocket(3, "given", PLACE)]


def test_cursor_is_dropped_without_sequence_numbers() -> None:
    driver = live(token="given")
    end(driver, last=PLACE)
    driver.wake()
    driver.open()
    end(driver)
    assert driver.wake() == [OpenSocket(3, "given")]


def test_cursor_is_dropped_for_non_gateway() -> None:
    driver = live(token="given")
    end(driver, last=PLACE)
    driver.wake()
    driver.lose_for_good(Cause.NOT_HELIOS)
    assert driver.wake() == [OpenSocket(3, "given")]


def test_changed_subscription_drops_the_resume_cursor() -> None:
    driver = live(token="given")
    end(driver, last=PLACE)
    driver.give(SetSubscription(ALL_TOPICS))
    assert driver.wake() == [OpenSocket(2, "given", PLACE)]
    end(driver, Cause.REFUSED)
    driver.give(SetSubscription(frozenset({Topic.STATUS})))
    assert driver.wake() == [OpenSocket(3, "given")]


def test_expired_session_is_renewed_by_login_and_resumed() -> None:
    driver = live()
    effects = end(driver, Cause.LOGIN_EXPIRED, PLACE)
    assert (driver.last.phase, driver.last.detail) == (Phase.AUTHENTICATING, "said so")
    assert log_in(driver, effects) == [OpenSocket(2, "another", PLACE)]
    assert driver.last.phase is Phase.CONNECTING
    driver.open()


def test_repeatedly_expired_sessions_are_retried_with_backoff() -> None:
    driver = live()
    log_in(driver, end(driver, Cause.LOGIN_EXPIRED))
    for attempt in range(1, 6):
        driver.open()
        assert end(driver, Cause.LOGIN_EXPIRED) == []
        assert (driver.last.phase, driver.last.cause, driver.last.attempt) == (
            Phase.BACKOFF, Cause.LOGIN_EXPIRED, attempt,
        )  # fmt: skip
        log_in(driver, driver.wake())


def test_expiry_before_first_message_backs_off() -> None:
    driver = live()
    driver.live_for(STABLE_S)
    log_in(driver, end(driver, Cause.LOGIN_EXPIRED))
    assert end(driver, Cause.LOGIN_EXPIRED) == []
    assert driver.last.phase is Phase.BACKOFF


def test_expiry_after_stable_connection_renews_at_once() -> None:
    driver = live()
    for _ in range(3):
        driver.live_for(STABLE_S)
        log_in(driver, end(driver, Cause.LOGIN_EXPIRED))
        driver.open()
    assert Phase.BACKOFF not in [change.phase for change in driver.changes]


def test_rejected_token_after_expiry_needs_user() -> None:
    driver = live()
    log_in(driver, end(driver, Cause.LOGIN_EXPIRED))
    end(driver, Cause.BAD_CREDENTIALS)
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_rejected_password_after_expiry_needs_user() -> None:
    driver = live()
    [call] = end(driver, Cause.LOGIN_EXPIRED)
    assert isinstance(call, LogIn)
    driver.give(LoginFailed(call.number, Failure(Cause.BAD_CREDENTIALS)))
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.BAD_CREDENTIALS


def test_expired_given_token_needs_the_user() -> None:
    driver = live(token="given")
    assert end(driver, Cause.LOGIN_EXPIRED) == []
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.LOGIN_EXPIRED
    assert driver.connection.deadline_ns is None


def test_revoked_session_needs_the_user_and_a_new_login() -> None:
    driver = live()
    assert end(driver, Cause.REVOKED, PLACE) == []
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.REVOKED
    assert driver.connection.deadline_ns is None
    assert log_in(driver, driver.give(Connect())) == [OpenSocket(2, "another", PLACE)]


def test_session_revoked_during_a_suspension_needs_the_user() -> None:
    driver = live()
    driver.now_ns += int(2 * SUSPENDED_S * NS)
    end(driver, Cause.REVOKED)
    assert driver.last.phase is Phase.REJECTED


def test_connection_closed_for_slowness_is_retried() -> None:
    driver = live(token="given")
    assert end(driver, Cause.TOO_SLOW, PLACE) == []
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.cause == Cause.TOO_SLOW
    assert driver.last.attempt == 1
    assert driver.last.retry_at_ns is not None
    assert driver.last.retry_at_ns - driver.now_ns <= 2 * NS
    assert driver.wake() == [OpenSocket(2, "given", PLACE)]


@pytest.mark.parametrize("seed", range(20))
def test_rate_limit_close_uses_long_backoff(seed: int) -> None:
    driver = live(token="given", seed=seed)
    assert end(driver, Cause.TOO_MANY) == []
    assert driver.last.retry_at_ns is not None
    assert MAX_BACKOFF_S / 2 <= (driver.last.retry_at_ns - driver.now_ns) / NS <= MAX_BACKOFF_S
    assert driver.wake() == [OpenSocket(2, "given")]
    driver.open()
    end(driver, Cause.TOO_MANY)
    assert driver.last.attempt == 2


def test_close_code_of_an_unwanted_socket_is_ignored() -> None:
    driver = live()
    driver.now_ns += 60 * NS
    assert CloseSocket(1) in driver.wake()
    assert driver.last.phase is Phase.BACKOFF
    count = len(driver.changes)
    assert end(driver, Cause.REVOKED, PLACE) == []
    assert len(driver.changes) == count


def test_silent_unwanted_socket_keeps_cursor() -> None:
    driver = live(token="given")
    end(driver, last=PLACE)
    assert driver.wake() == [OpenSocket(2, "given", PLACE)]
    driver.give(Disconnect())
    driver.give(SocketOpened(2))
    # The frame is dropped because the socket is unwanted, so it does not change the resume cursor.
    driver.give(FirstFrame(2))
    assert not driver.connection.accept_frame(2, driver.now_ns)
    driver.give(SocketClosed(2, Failure(Cause.SERVER_CLOSED), None))
    assert driver.give(Connect()) == [OpenSocket(3, "given", PLACE)]
