"""Token acquisition, login path selection and token renewal."""

import pytest

from helios_desktop.core.model.observation import Cause, Diagnosis, Phase
from helios_desktop.core.sources.helios.effects import (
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
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import LOGIN_PATHS, LoginResponse
from helios_protocol.subscription import PING_FRAME
from helios_protocol.timestamps import NS
from tests.core.sources.helios.connection_driver import START_NS, ConnectionDriver, connecting, live


def test_given_token_is_used_without_login() -> None:
    assert ConnectionDriver(token="given").give(Connect()) == [OpenSocket(1, "given")]
    assert ConnectionDriver(token="given", has_login=True).give(Connect()) == [OpenSocket(1, "given")]


def test_rejected_token_without_login_needs_the_user() -> None:
    driver = connecting(token="given", has_login=False)
    assert driver.lose(Cause.BAD_CREDENTIALS) == []
    assert (driver.last.phase, driver.last.cause, driver.last.detail) == (
        Phase.REJECTED, Cause.BAD_CREDENTIALS, "said so",
    )  # fmt: skip
    assert driver.connection.deadline_ns is None


def test_rejected_token_is_replaced_by_one_login() -> None:
    driver = connecting(token="given", has_login=True)
    assert driver.lose(Cause.BAD_CREDENTIALS) == [LogIn(1, LOGIN_PATHS[0])]
    assert driver.give(TokenReceived(1, LoginResponse("fresh"))) == [OpenSocket(2, "fresh")]
    assert driver.lose(Cause.BAD_CREDENTIALS) == []
    assert driver.last.phase is Phase.REJECTED


def test_login_is_retried_again_after_the_connection_was_live() -> None:
    driver = connecting(token="given", has_login=True)
    driver.lose(Cause.BAD_CREDENTIALS)
    driver.give(TokenReceived(1, LoginResponse("fresh")))
    driver.open()
    driver.lose()
    driver.wake()
    assert driver.lose(Cause.BAD_CREDENTIALS) == [LogIn(2, LOGIN_PATHS[0])]


def test_rejected_login_is_not_retried() -> None:
    driver = connecting()
    assert driver.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS))) == []
    assert driver.last.phase is Phase.REJECTED


def test_missing_login_path_is_followed_by_the_next_one() -> None:
    driver = connecting()
    assert driver.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[1])]
    assert driver.last.login_path == ""
    driver.give(TokenReceived(2, LoginResponse("t")))
    assert driver.last.login_path == LOGIN_PATHS[1]
    assert driver.lose(Cause.BAD_CREDENTIALS) == [LogIn(3, LOGIN_PATHS[1])]


@pytest.mark.parametrize("refusal", [Cause.NOT_FOUND, Cause.BAD_CREDENTIALS])
def test_gateway_without_login_path_is_tried_without_a_token(refusal: Cause) -> None:
    driver = connecting()
    driver.give(LoginFailed(1, Failure(Cause.NOT_FOUND)))
    assert driver.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [OpenSocket(1, "")]
    assert driver.lose(refusal) == []
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.cause == Cause.NOT_FOUND


def test_renewal_keeps_socket_and_reports_expiry() -> None:
    driver = live()
    effects: list[Effect] = []
    while not any(isinstance(effect, Refresh) for effect in effects):
        driver.connection.accept_frame(1, driver.now_ns)
        effects = driver.wake()
    assert effects == [Send(1, PING_FRAME), Refresh(2, "refresh")]
    assert driver.now_ns == START_NS + 840 * NS
    assert driver.give(TokenReceived(2, LoginResponse("t2", expires_in=900))) == []
    assert driver.last.phase == Phase.LIVE
    assert driver.last.token_expires_at_ns == driver.now_ns + 900 * NS


def renewing() -> ConnectionDriver:
    """Return a live connection that has just asked for a new token."""
    driver = live()
    while not any(isinstance(effect, Refresh) for effect in driver.wake()):
        driver.connection.accept_frame(1, driver.now_ns)
    driver.connection.accept_frame(1, driver.now_ns)
    return driver


def test_cancelled_refresh_is_followed_by_a_login() -> None:
    driver = renewing()
    assert CancelLogin(2) in driver.give(Disconnect())
    driver.now_ns += 60 * NS
    assert driver.give(Connect()) == [LogIn(3, LOGIN_PATHS[0])]


def test_rejected_refresh_is_followed_by_a_login() -> None:
    driver = renewing()
    assert driver.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [LogIn(3, LOGIN_PATHS[0])]
    assert driver.connection.phase is Phase.LIVE


@pytest.mark.parametrize(
    ("cause", "retry_effect"),
    [
        (Cause.REFUSED, Refresh(3, "refresh")),
        (Cause.UNKNOWN_HOST, Refresh(3, "refresh")),
        (Cause.TLS, Refresh(3, "refresh")),
        # The request may have arrived, and a refresh token that is used twice ends the login.
        (Cause.TIMEOUT, LogIn(3, LOGIN_PATHS[0])),
        (Cause.UNREACHABLE, LogIn(3, LOGIN_PATHS[0])),
    ],
)
def test_failed_token_renewal_is_retried_while_connected(cause: Cause, retry_effect: Effect) -> None:
    driver = renewing()
    assert driver.give(LoginFailed(2, Failure(cause))) == []
    assert retry_effect not in driver.live_for(29)
    assert retry_effect in driver.live_for(1)
    assert driver.connection.phase is Phase.LIVE


def test_rejected_token_renewal_is_not_retried_while_connected() -> None:
    driver = renewing()
    driver.give(LoginFailed(2, Failure(Cause.BAD_CREDENTIALS)))
    driver.give(LoginFailed(3, Failure(Cause.BAD_CREDENTIALS)))
    for _ in range(100):
        driver.connection.accept_frame(1, driver.now_ns)
        assert driver.wake() == [Send(1, PING_FRAME)]


def test_token_that_expires_soon_is_renewed_before_a_reconnect() -> None:
    driver = live()
    driver.now_ns += 850 * NS
    driver.lose()
    assert driver.wake() == [Refresh(2, "refresh")]
    assert driver.last.phase is Phase.AUTHENTICATING
    assert driver.give(TokenReceived(2, LoginResponse("t2"))) == [OpenSocket(2, "t2")]


def test_reconnect_waits_for_a_token_renewal_in_progress() -> None:
    driver = renewing()
    driver.now_ns += 40 * NS
    driver.lose()
    assert driver.wake() == []
    assert driver.last.phase is Phase.AUTHENTICATING
    assert driver.give(TokenReceived(2, LoginResponse("t2"))) == [OpenSocket(2, "t2")]


def test_last_login_path_is_tried_first() -> None:
    driver = ConnectionDriver(login_path=LOGIN_PATHS[1])
    assert driver.give(Connect()) == [LogIn(1, LOGIN_PATHS[1])]
    assert driver.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[0])]


def test_custom_login_path_is_tried_before_the_known_ones() -> None:
    driver = ConnectionDriver(login_path="/sso/login")
    assert driver.give(Connect()) == [LogIn(1, "/sso/login")]
    assert driver.give(LoginFailed(1, Failure(Cause.NOT_FOUND))) == [LogIn(2, LOGIN_PATHS[0])]
    assert driver.give(LoginFailed(2, Failure(Cause.NOT_FOUND))) == [LogIn(3, LOGIN_PATHS[1])]
    driver.give(TokenReceived(3, LoginResponse("t")))
    assert driver.last.login_path == LOGIN_PATHS[1]
    assert driver.lose(Cause.BAD_CREDENTIALS) == [LogIn(4, LOGIN_PATHS[1])]


def test_token_refresh_keeps_the_login_path() -> None:
    driver = renewing()
    driver.give(TokenReceived(2, LoginResponse("t2")))
    assert driver.last.login_path == LOGIN_PATHS[0]


def test_token_is_refreshed_before_a_reconnect() -> None:
    driver = live()
    driver.live_for(30)
    driver.lose()
    assert driver.wake() == [Refresh(2, "refresh")]
    assert driver.last.phase is Phase.AUTHENTICATING
    assert driver.give(TokenReceived(2, LoginResponse("t2"))) == [OpenSocket(2, "t2")]


@pytest.mark.parametrize(
    "cause", [Cause.NOT_FOUND, Cause.BAD_CREDENTIALS, Cause.NOT_ADMIN, Cause.NOT_HELIOS, Cause.SERVER_ERROR]
)
def test_renewal_without_refresh_uses_login(cause: Cause) -> None:
    driver = live()
    driver.live_for(30)
    driver.lose()
    driver.wake()
    assert driver.give(LoginFailed(2, Failure(cause))) == [LogIn(3, LOGIN_PATHS[0])]
    assert driver.give(TokenReceived(3, LoginResponse("t2"))) == [OpenSocket(2, "t2")]
    driver.open()
    driver.live_for(30)
    driver.lose()
    assert driver.wake() == [LogIn(4, LOGIN_PATHS[0])]


def test_fresh_token_is_not_renewed_before_a_reconnect() -> None:
    driver = live()
    driver.live_for(20)
    driver.lose()
    assert driver.wake() == [OpenSocket(2, "token")]


def test_given_token_with_login_renews_before_reconnect() -> None:
    driver = live(token="given", has_login=True)
    driver.lose()
    assert driver.wake() == [LogIn(1, LOGIN_PATHS[0])]


def test_given_token_without_login_is_used_for_every_reconnect() -> None:
    driver = live(token="given")
    driver.live_for(3600)
    driver.lose()
    assert driver.wake() == [OpenSocket(2, "given")]


def test_token_is_renewed_when_connecting_after_disconnect() -> None:
    driver = live()
    driver.live_for(30)
    driver.give(Disconnect())
    assert driver.give(Connect()) == [Refresh(2, "refresh")]


@pytest.mark.parametrize("cause", [Cause.BAD_CREDENTIALS, Cause.SERVER_ERROR])
def test_rejected_early_renewal_allows_reconnect(cause: Cause) -> None:
    driver = live(token="given", has_login=True)
    driver.lose()
    driver.wake()
    assert driver.give(LoginFailed(1, Failure(cause))) == [OpenSocket(2, "given")]
    driver.open()


def test_refused_password_not_resent_while_token_valid() -> None:
    driver = live(token="given", has_login=True)
    driver.lose()
    driver.wake()
    driver.give(LoginFailed(1, Failure(Cause.BAD_CREDENTIALS)))
    driver.open()
    assert not [effect for effect in driver.live_for(120) if isinstance(effect, LogIn)]
    driver.lose()
    assert driver.wake() == [OpenSocket(3, "given")]


def test_token_renewal_without_response_is_a_failed_attempt() -> None:
    driver = live(token="given", has_login=True)
    driver.lose()
    driver.wake()
    assert driver.give(LoginFailed(1, Failure(Cause.REFUSED))) == []
    assert driver.last.phase == Phase.BACKOFF
    assert driver.last.cause == Cause.REFUSED
    assert driver.last.attempt == 2


def test_short_token_is_renewed_between_two_pings() -> None:
    driver = connecting()
    driver.give(TokenReceived(1, LoginResponse("t", expires_in=20)))
    driver.open()
    assert driver.live_for(16)[-1] == LogIn(2, LOGIN_PATHS[0])
    driver.give(LoginFailed(2, Failure(Cause.TIMEOUT)))
    assert driver.last.phase == Phase.LIVE
    assert driver.last.cause == Cause.NONE


def test_login_is_allowed_after_lockout() -> None:
    driver = connecting()
    driver.give(LoginFailed(1, Failure(Cause.TOO_MANY_LOGINS, retry_after_s=90)))
    assert driver.give(Connect(), after_s=89) == []
    assert driver.give(Connect(), after_s=10) == [LogIn(2, LOGIN_PATHS[0])]


def test_second_login_limit_in_a_row_waits_a_minute() -> None:
    driver = connecting()
    driver.give(LoginFailed(1, Failure(Cause.TOO_MANY_LOGINS)))
    assert driver.give(Connect(), after_s=2) == [LogIn(2, LOGIN_PATHS[0])]

    driver.give(LoginFailed(2, Failure(Cause.TOO_MANY_LOGINS)))

    assert driver.give(Connect(), after_s=59) == []
    assert driver.give(Connect(), after_s=10) == [LogIn(3, LOGIN_PATHS[0])]


def test_revoked_token_is_kept_if_there_is_no_login() -> None:
    driver = live(token="given")
    driver.lose(Cause.REVOKED)
    assert driver.give(Connect()) == [OpenSocket(2, "given")]


@pytest.mark.parametrize(
    ("diagnosis", "expected"), [(Diagnosis.NONE, Diagnosis.REPLACED), (Diagnosis.WEB_PAGE, Diagnosis.WEB_PAGE)]
)
def test_login_path_that_vanishes_means_another_server(diagnosis: Diagnosis, expected: Diagnosis) -> None:
    driver = live()
    driver.lose(Cause.LOGIN_EXPIRED)
    for number in (2, 3):
        driver.give(LoginFailed(number, Failure(Cause.NOT_FOUND, diagnosis=diagnosis)))
    assert driver.last.phase == Phase.REJECTED
    assert driver.last.diagnosis == expected
    assert driver.last.token_expires_at_ns is None


def test_missing_socket_after_a_login_means_a_refused_upgrade() -> None:
    driver = connecting()
    driver.give(TokenReceived(1, LoginResponse("t")))
    driver.lose_for_good(Cause.NOT_FOUND)
    assert driver.last.diagnosis is Diagnosis.UPGRADE_REFUSED
