"""Retry scheduling after a session is rejected."""

import pytest

from helios_desktop.core.model.observation import Cause, ConnectionChange, Diagnosis, Phase
from helios_desktop.core.sources.net.retry import RetryScheduler, needs_user
from helios_protocol.timestamps import NS

INTERCEPTED = ConnectionChange(Phase.REJECTED, Cause.BAD_CREDENTIALS, diagnosis=Diagnosis.LOGIN_INTERCEPTED)
REJECTIONS = {cause for cause in Cause if needs_user(cause, has_worked=False)}


def attempts_of(rejection: ConnectionChange, seconds: int, fixed_s: int | None = None) -> list[tuple[int, str]]:
    """Return when the members a, b and c retry. Each attempt before `fixed_s` fails."""
    retries = RetryScheduler(has_user=False)
    attempts = []
    for name in "abc":
        retries.on_change(name, rejection, 0)
    for now_s in range(seconds):
        for name in retries.take_due(now_s * NS):
            attempts.append((now_s, name))
            is_fixed = fixed_s is not None and now_s >= fixed_s
            retries.on_change(name, ConnectionChange(Phase.CONNECTING, Cause.ASKED), now_s * NS)
            retries.on_change(name, ConnectionChange(Phase.LIVE) if is_fixed else rejection, now_s * NS)
    return attempts


@pytest.mark.parametrize("cause", sorted(REJECTIONS - {Cause.UNAPPROVED, Cause.UNSUPPORTED, Cause.BAD_CREDENTIALS}))
def test_each_member_retries_a_rejection_within_30_s(cause: Cause) -> None:
    assert [at_s for at_s, name in attempts_of(ConnectionChange(Phase.REJECTED, cause), 100) if name == "b"] == [
        2,
        6,
        14,
        30,
        60,
        90,
    ]


def test_refused_logins_take_turns_after_minutes() -> None:
    assert attempts_of(INTERCEPTED, 2_200) == [
        (60, "a"),
        (180, "b"),
        (420, "c"),
        (900, "a"),
        (1_500, "b"),
        (2_100, "c"),
    ]


def test_other_members_follow_a_login_that_works() -> None:
    assert attempts_of(INTERCEPTED, 2_000, fixed_s=100) == [(60, "a"), (180, "b"), (181, "c"), (181, "a")]


@pytest.mark.parametrize("cause", [Cause.UNAPPROVED, Cause.UNSUPPORTED, Cause.BAD_CREDENTIALS])
def test_no_retry_for_unsupported_address_or_bad_password(cause: Cause) -> None:
    assert not attempts_of(ConnectionChange(Phase.REJECTED, cause), 2_000)


def test_login_that_has_never_worked_waits_for_the_user() -> None:
    retries = RetryScheduler(has_user=True)
    assert retries.on_change("a", INTERCEPTED, 0).phase is Phase.REJECTED
    retries.on_change("a", ConnectionChange(Phase.LIVE), 0)
    assert retries.on_change("a", INTERCEPTED, 0).retry_at_ns == 60 * NS
