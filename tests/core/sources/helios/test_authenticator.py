"""Lifetime and renewal of tokens."""

import jwt
import pytest

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.helios.authenticator import Tokens
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import LoginResponse
from helios_protocol.timestamps import NS

NOW_NS = 1_800_000_000 * NS


def make_tokens(token: str = "", *, has_login: bool = True) -> Tokens:
    return Tokens(token, has_login=has_login, opaque_life_s=900)


def make_jwt(exp_s: float) -> str:
    return jwt.encode({"exp": exp_s}, jwt.Key.from_secret("k" * 32))


def test_missing_token_needs_a_login_if_the_user_can_log_in() -> None:
    assert make_tokens().needs_login(NOW_NS)
    assert not make_tokens(has_login=False).needs_login(NOW_NS)


def test_expires_in_has_priority_over_the_jwt() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse(make_jwt(NOW_NS / NS + 5000), expires_in=600), NOW_NS)
    assert tokens.expires_ns == NOW_NS + 600 * NS


def test_jwt_contains_its_expiry() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse(make_jwt(NOW_NS // NS + 5000)), NOW_NS)
    assert tokens.expires_ns == NOW_NS + 5000 * NS


@pytest.mark.parametrize(
    "answer", [LoginResponse("f" * 64), LoginResponse("x", expires_in=-5), LoginResponse("x", 1e300)]
)
def test_token_without_valid_expiry_has_the_configured_lifetime(answer: LoginResponse) -> None:
    tokens = make_tokens()
    tokens.apply_login(answer, NOW_NS)
    assert tokens.expires_ns == NOW_NS + 900 * NS


def test_jwt_expired_by_our_clock_is_not_renewed_in_a_loop() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse(make_jwt(NOW_NS // NS - 3600)), NOW_NS)
    assert not tokens.needs_login(NOW_NS)


def test_token_is_renewed_before_it_expires() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse("x", expires_in=900), NOW_NS)
    assert tokens.renew_ns == NOW_NS + 840 * NS
    tokens.apply_login(LoginResponse("x", expires_in=100), NOW_NS)
    assert tokens.renew_ns == NOW_NS + 80 * NS
    assert not tokens.needs_login(NOW_NS + 79 * NS)
    assert tokens.needs_login(NOW_NS + 80 * NS)


def test_token_renewals_have_a_minimum_interval() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse("x", expires_in=0.5), NOW_NS)
    assert tokens.renew_ns == NOW_NS + 10 * NS


def test_refresh_token_is_kept_until_it_is_replaced() -> None:
    tokens = make_tokens()
    tokens.apply_login(LoginResponse("a", refresh_token="r1"), NOW_NS)
    tokens.apply_login(LoginResponse("b"), NOW_NS)
    assert tokens.refresh_token == "r1"
    tokens.refresh_token = ""
    assert tokens.refresh_token == ""
    assert tokens.token == "b"


def test_given_token_is_never_renewed_without_login() -> None:
    exp_s = NOW_NS // NS + 1000
    token_only = make_tokens(make_jwt(exp_s), has_login=False)
    assert token_only.expires_ns == exp_s * NS
    assert token_only.renew_ns is None
    assert not token_only.needs_login(exp_s * NS + NS)
    both = make_tokens(make_jwt(exp_s))
    assert not both.needs_login(NOW_NS)
    assert both.needs_login(exp_s * NS - 60 * NS)


def test_refusal_says_what_is_wrong_with_the_token() -> None:
    login_tokens = make_tokens()
    supplied_tokens = make_tokens(make_jwt(NOW_NS // NS + 100))
    login_tokens.apply_login(LoginResponse("x", expires_in=100), NOW_NS)
    for tokens, age_s, diagnosis in (
        (make_tokens(has_login=False), 0, Diagnosis.LOGIN_REQUIRED),
        (supplied_tokens, 99, Diagnosis.TOKEN_REFUSED),
        (supplied_tokens, 101, Diagnosis.TOKEN_EXPIRED),
        (login_tokens, 99, Diagnosis.NEW_TOKEN_REFUSED),
        (login_tokens, 101, Diagnosis.TOKEN_EXPIRED),
    ):
        assert tokens.explain_refusal(Failure(Cause.BAD_CREDENTIALS), NOW_NS + age_s * NS).diagnosis is diagnosis


def test_login_starts_renewals_that_were_given_up() -> None:
    tokens = make_tokens("given")
    tokens.renewal_failed(NOW_NS, permanent=True)
    assert not tokens.should_renew(NOW_NS)
    tokens.apply_login(LoginResponse("x"), NOW_NS)
    assert tokens.should_renew(NOW_NS + 60 * NS)
