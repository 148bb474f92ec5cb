"""How a connection gets its token, which login path it uses, and when it renews the token."""

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.sources.helios.connection_io import (
    CancelLogin,
    Connect,
    Disconnect,
    Effect,
    LogIn,
    LoginFailed,
    OpenSocket,
    Refresh,
    Send,
    TokenReceived,
)
from helios_desktop.core.sources.helios.rest import LOGIN_PATHS, LoginAnswer
from helios_desktop.core.sources.helios.subscription import PING_FRAME
from helios_desktop.core.sources.net.failures import Failure
from tests.core.sources.helios.connection_driver import START_NS, ConnectionBench


def test_given_token_is_used_without_login() -> None:
    assert ConnectionBench(token="given").give(Connect()) == [OpenSocket(1, "given")]
    assert ConnectionBench(token="given", has_login=True).give(Connect()) == [OpenSocket(1, "given")]


def test_rejected_token_without_login_needs_the_user() -> None:
    bench = ConnectionBench(token="given", has_login=False)
    bench.give(Connect())
    assert bench.lose(Cause.BAD_CREDENTIALS) == []
    assert (bench.last.phase, bench.last.cause, bench.last.detail) == (
        Phase.REJECTED, Cause.BAD_CREDENTIALS, "said so",
    )  # fmt: skip
    assert bench.connection.deadline_ns is None


def test_rejected_token_is_replaced_by_one_login() -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.give(Connect())
    assert bench.lose(Cause.BAD_CREDENTIALS) == [LogIn(1, LOGIN_PATHS[0])]
    assert bench.give(TokenReceived(1, LoginAnswer("fresh"))) == [OpenSocket(2, "fresh")]
    assert bench.lose(Cause.BAD_CREDENTIALS) == []
    assert bench.last.phase is Phase.REJECTED


def test_login_is_retried_again_after_the_connection_was_live() -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.give(Connect())
    bench.lose(Cause.BAD_CREDENTIALS)
    bench.give(TokenReceived(1, LoginAnswer("fresh")))
    bench.open()
    bench.lose()
    bench.wake()
    assert bench.lose(Cause.BAD_CREDENTIALS) == [LogIn(2, LOGIN_PATHS[0])]


def test_rejected_login_is_not_retried() -> None:
    bench = ConnectionBench()
    bench.give(Connect())
    assert bench.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS))) == []
    assert bench.last.phase is Phase.REJECTED


def test_missing_login_path_is_followed_by_the_next_one() -> None:
    bench = ConnectionBench()
    bench.give(Connect())
    assert bench.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[1])]
    assert bench.last.login_path == ""
    bench.give(TokenReceived(2, LoginAnswer("t")))
    assert bench.last.login_path == LOGIN_PATHS[1]
    assert bench.lose(Cause.BAD_CREDENTIALS) == [LogIn(3, LOGIN_PATHS[1])]


@pytest.mark.parametrize("refusal", [Cause.NOT_FOUND, Cause.BAD_CREDENTIALS])
def test_gateway_without_login_path_is_tried_without_a_token(refusal: Cause) -> None:
    bench = ConnectionBench()
    bench.give(Connect())
    bench.give(LoginFailed(1, Failure(Cause.NOT_FOUND)))
    assert bench.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [OpenSocket(1, "")]
    assert bench.lose(refusal) == []
    assert (bench.last.phase, bench.last.cause) == (Phase.REJECTED, Cause.NOT_FOUND)


def test_token_renewal_keeps_the_socket_and_announces_the_expiry() -> None:
    bench = ConnectionBench()
    bench.go_live()
    effects: list[Effect] = []
    while not any(isinstance(effect, Refresh) for effect in effects):
        bench.connection.accept_frame(1, bench.now_ns)
        effects = bench.wake()
    assert effects == [Send(1, PING_FRAME), Refresh(2, "refresh")]
    assert bench.now_ns == START_NS + 840 * NS
    assert bench.give(TokenReceived(2, LoginAnswer("t2", expires_in=900))) == []
    assert (bench.last.phase, bench.last.token_expires_at_ns) == (Phase.LIVE, bench.now_ns + 900 * NS)


def live_until_renewal(bench: ConnectionBench) -> None:
    bench.go_live()
    while not any(isinstance(effect, Refresh) for effect in bench.wake()):
        bench.connection.accept_frame(1, bench.now_ns)
    bench.connection.accept_frame(1, bench.now_ns)


def test_cancelled_refresh_is_followed_by_a_login() -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    assert CancelLogin(2) in bench.give(Disconnect())
    bench.now_ns += 60 * NS
    assert bench.give(Connect()) == [LogIn(3, LOGIN_PATHS[0])]


def test_rejected_refresh_is_followed_by_a_login() -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    assert bench.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [LogIn(3, LOGIN_PATHS[0])]
    assert bench.connection.phase is Phase.LIVE


@pytest.mark.parametrize(
    ("cause", "again"),
    [
        (Cause.REFUSED, Refresh(3, "refresh")),
        (Cause.UNKNOWN_HOST, Refresh(3, "refresh")),
        (Cause.TLS, Refresh(3, "refresh")),
        # The request may have arrived, and a refresh token that is used twice ends the login.
        (Cause.TIMEOUT, LogIn(3, LOGIN_PATHS[0])),
        (Cause.UNREACHABLE, LogIn(3, LOGIN_PATHS[0])),
    ],
)
def test_failed_token_renewal_is_retried_while_connected(cause: Cause, again: Effect) -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    assert bench.give(LoginFailed(2, Failure(cause))) == []
    assert again not in bench.live_for(29)
    assert again in bench.live_for(1)
    assert bench.connection.phase is Phase.LIVE


def test_rejected_token_renewal_is_not_retried_while_connected() -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    bench.give(LoginFailed(2, Failure(Cause.BAD_CREDENTIALS)))
    bench.give(LoginFailed(3, Failure(Cause.BAD_CREDENTIALS)))
    for _ in range(100):
        bench.connection.accept_frame(1, bench.now_ns)
        assert bench.wake() == [Send(1, PING_FRAME)]


def test_token_that_expires_soon_is_renewed_before_a_reconnect() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.now_ns += 850 * NS
    bench.lose()
    assert bench.wake() == [Refresh(2, "refresh")]
    assert bench.last.phase is Phase.AUTHENTICATING
    assert bench.give(TokenReceived(2, LoginAnswer("t2"))) == [OpenSocket(2, "t2")]


def test_reconnect_waits_for_a_token_renewal_in_progress() -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    bench.now_ns += 40 * NS
    bench.lose()
    assert bench.wake() == []
    assert bench.last.phase is Phase.AUTHENTICATING
    assert bench.give(TokenReceived(2, LoginAnswer("t2"))) == [OpenSocket(2, "t2")]


def test_last_login_path_is_tried_first() -> None:
    bench = ConnectionBench(login_path=LOGIN_PATHS[1])
    assert bench.give(Connect()) == [LogIn(1, LOGIN_PATHS[1])]
    assert bench.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[0])]


def test_custom_login_path_is_tried_before_the_known_ones() -> None:
    bench = ConnectionBench(login_path="/sso/login")
    assert bench.give(Connect()) == [LogIn(1, "/sso/login")]
    assert bench.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[0])]
    assert bench.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [LogIn(3, LOGIN_PATHS[1])]
    bench.give(TokenReceived(3, LoginAnswer("t")))
    assert bench.last.login_path == LOGIN_PATHS[1]
    assert bench.lose(Cause.BAD_CREDENTIALS) == [LogIn(4, LOGIN_PATHS[1])]


def test_token_refresh_keeps_the_login_path() -> None:
    bench = ConnectionBench()
    live_until_renewal(bench)
    bench.give(TokenReceived(2, LoginAnswer("t2")))
    assert bench.last.login_path == LOGIN_PATHS[0]


def test_token_is_refreshed_before_a_reconnect() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.live_for(30)
    bench.lose()
    assert bench.wake() == [Refresh(2, "refresh")]
    assert bench.last.phase is Phase.AUTHENTICATING
    assert bench.give(TokenReceived(2, LoginAnswer("t2"))) == [OpenSocket(2, "t2")]


@pytest.mark.parametrize(
    "cause", [Cause.NOT_FOUND, Cause.BAD_CREDENTIALS, Cause.NOT_ADMIN, Cause.NOT_HELIOS, Cause.SERVER_ERROR]
)
def test_token_is_renewed_by_login_if_the_gateway_has_no_refresh(cause: Cause) -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.live_for(30)
    bench.lose()
    bench.wake()
    assert bench.give(LoginFailed(2, Failure(cause))) == [LogIn(3, LOGIN_PATHS[0])]
    assert bench.give(TokenReceived(3, LoginAnswer("t2"))) == [OpenSocket(2, "t2")]
    bench.open()
    bench.live_for(30)
    bench.lose()
    assert bench.wake() == [LogIn(4, LOGIN_PATHS[0])]


def test_fresh_token_is_not_renewed_before_a_reconnect() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.live_for(20)
    bench.lose()
    assert bench.wake() == [OpenSocket(2, "token")]


def test_given_token_is_renewed_before_a_reconnect_if_the_user_can_log_in() -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.go_live()
    bench.lose()
    assert bench.wake() == [LogIn(1, LOGIN_PATHS[0])]


def test_given_token_without_login_is_used_for_every_reconnect() -> None:
    bench = ConnectionBench(token="given")
    bench.go_live()
    bench.live_for(3600)
    bench.lose()
    assert bench.wake() == [OpenSocket(2, "given")]


def test_token_is_renewed_when_connecting_after_disconnect() -> None:
    bench = ConnectionBench()
    bench.go_live()
    bench.live_for(30)
    bench.give(Disconnect())
    assert bench.give(Connect()) == [Refresh(2, "refresh")]


@pytest.mark.parametrize("cause", [Cause.BAD_CREDENTIALS, Cause.SERVER_ERROR])
def test_rejected_precautionary_renewal_does_not_prevent_a_reconnect(cause: Cause) -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.go_live()
    bench.lose()
    bench.wake()
    assert bench.give(LoginFailed(1, Failure(cause))) == [OpenSocket(2, "given")]
    bench.open()


def test_refused_password_is_not_sent_repeatedly_while_the_token_is_valid() -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.go_live()
    bench.lose()
    bench.wake()
    bench.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS)))
    bench.open()
    assert not [effect for effect in bench.live_for(120) if isinstance(effect, LogIn)]
    bench.lose()
    assert bench.wake() == [OpenSocket(3, "given")]


def test_token_renewal_without_response_is_a_failed_attempt() -> None:
    bench = ConnectionBench(token="given", has_login=True)
    bench.go_live()
    bench.lose()
    bench.wake()
    assert bench.give(LoginFailed(1, Failure(Cause.REFUSED))) == []
    assert (bench.last.phase, bench.last.cause, bench.last.attempt) == (Phase.BACKOFF, Cause.REFUSED, 2)
