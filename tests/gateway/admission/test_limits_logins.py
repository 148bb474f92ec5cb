"""Login limits, over real sockets: response, counter and log line."""

import asyncio
from collections import Counter
from pathlib import Path

import pytest
from aiohttp import web
from argon2 import PasswordHasher
from msgspec.structs import replace

from helios_gateway.accounts.account_database import AccountDatabase, AccountFile
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS, AccountRole, LoginFailure, Passwords
from helios_gateway.admission.connections import ClientLimits
from helios_gateway.metrics.counters import Metrics
from helios_protocol.endpoints import LoginResponse
from tests.gateway.admission.clients import log_in, logged, witness
from tests.gateway.seconds_clock import SecondsClock
from tests.support.gateway import QUIET_LIMITS, serving


async def test_wrong_passwords_cause_a_wait_with_retry_after(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, login_free=2, login_wait_s=1000.0), is_proxied=True) as served:
        async with witness(served):
            for _ in range(3):
                assert (await log_in(served, "nobody", "geheim", "192.0.2.1"))[0] == 401
            for _ in range(20):
                status, body, wait_s = await log_in(served, "admin", "admin123", "192.0.2.1")
                assert status == 429
                assert body == '{"error":"Too many wrong passwords: try again in 300 s"}\n'
                assert wait_s == "300"
            # Each address has free attempts of its own.
            assert (await log_in(served, "nobody", "geheim", "192.0.2.2"))[0] == 401
            assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200
        assert served.gateway.metrics.logins["limited"] == 20
        assert served.gateway.metrics.logins["wrong"] == 4
    assert 1 <= logged(caplog, "192.0.2.1: a login was rejected after wrong passwords") <= 3


async def test_correct_password_after_the_wait_resets_the_backoff() -> None:
    async with serving(limits=replace(QUIET_LIMITS, login_free=1, login_wait_s=100.0)) as served:
        served.gateway.client_limits.login_throttle._now_s = clock = SecondsClock(served.gateway.client_limits.now_s())
        for _ in range(2):
            assert (await log_in(served, "admin", "geheim"))[0] == 401
        assert (await log_in(served, "admin", "admin123"))[0] == 429
        clock.now_s += 100.0
        assert (await log_in(served, "admin", "admin123"))[0] == 200
        assert (await log_in(served, "admin", "geheim"))[0] == 401
        assert (await log_in(served, "admin", "admin123"))[0] == 200


@pytest.mark.slow
async def test_strangers_cannot_lock_a_user_out_after_a_restart(tmp_path: Path) -> None:
    database = AccountDatabase(tmp_path / "accounts.sqlite")
    passwords = Passwords(PasswordHasher(time_cost=1, memory_cost=8, parallelism=1))
    database.add("ada", passwords.hash("correct horse"), AccountRole.ADMIN)
    database.close()
    limits = replace(QUIET_LIMITS, login_free=1, login_wait_s=1000.0)
    for is_restarted in (False, True):
        file = AccountFile(database.path, passwords)
        file.load()
        async with serving(limits=limits, is_proxied=True, accounts=file, is_logged_in=False) as served:
            if not is_restarted:
                assert (await log_in(served, "ada", "correct horse", "198.51.100.7"))[0] == 200
            # One attacker cannot even lock out a user at a new address.
            statuses = [(await log_in(served, "ada", "geheim", "192.0.2.1"))[0] for _ in range(10)]
            assert statuses == [401, 401] + [429] * 8
            assert (await log_in(served, "ada", "correct horse", f"203.0.113.{is_restarted:d}"))[0] == 200
            # Many addresses get no more attempts than the limit for all of them, whatever their number.
            statuses = [(await log_in(served, "ada", "geheim", f"2001:db8:{net}::1"))[0] for net in range(60)]
            assert statuses == [401] * 18 + [429] * 42
            assert (await log_in(served, "ada", "correct horse", "192.0.2.9"))[0] == 429
            assert (await log_in(served, "ada", "correct horse", "198.51.100.7"))[0] == 200
        file.close()


async def test_successful_login_lifts_the_wait_for_that_user_only() -> None:
    limits = replace(QUIET_LIMITS, login_free=2, login_wait_s=1000.0)
    async with serving(limits=limits, is_proxied=True, is_logged_in=False) as served:
        # An attacker with an account of its own logs in after each guess.
        statuses = []
        for _ in range(5):
            assert (await log_in(served, "viewer", "viewer123", "192.0.2.1"))[0] == 200
            statuses.append((await log_in(served, "admin", "geheim", "192.0.2.1"))[0])
        assert statuses == [401] * 3 + [429] * 2
        # Its own wrong passwords are forgiven, so that they do not add up for others at the same address.
        for _ in range(4):
            assert (await log_in(served, "viewer", "geheim", "192.0.2.2"))[0] == 401
            assert (await log_in(served, "viewer", "viewer123", "192.0.2.2"))[0] == 200
        assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200


async def test_known_address_skips_login_queue() -> None:
    guesses = ClientLimits(replace(QUIET_LIMITS, logins_waiting=1), Metrics(), DEMO_ACCOUNTS).login_throttle
    is_over = asyncio.Event()

    async def succeed() -> LoginResponse:
        return LoginResponse("token")

    async def hang() -> LoginFailure:
        await is_over.wait()
        return LoginFailure.WRONG

    assert isinstance(await guesses.attempt("ada", "198.51.100.7", succeed), LoginResponse)
    strangers = [asyncio.create_task(guesses.attempt("ada", f"192.0.2.{last}", hang)) for last in range(3)]
    await asyncio.sleep(0)
    assert isinstance(await guesses.attempt("ada", "192.0.2.9", succeed), web.Response)
    assert isinstance(await guesses.attempt("ada", "198.51.100.7", succeed), LoginResponse)
    is_over.set()
    await asyncio.gather(*strangers)


async def test_login_rate_limit_applies_to_correct_passwords(caplog: pytest.LogCaptureFixture) -> None:
    async with serving(limits=replace(QUIET_LIMITS, logins_per_s=0.01, logins_burst=2), is_proxied=True) as served:
        answers = [await log_in(served, "admin", "admin123", "192.0.2.1") for _ in range(3)]
        assert [status for status, _, _ in answers] == [200, 200, 429]
        assert answers[-1][1:] == ('{"error":"Too many logins: try again in 100 s"}\n', "100")
        assert (await log_in(served, "admin", "admin123", "192.0.2.2"))[0] == 200
        assert served.gateway.metrics.logins["limited"] == 1
    assert logged(caplog, "192.0.2.1: too many logins") == 1


async def test_concurrent_guesses_are_limited_like_sequential_ones() -> None:
    async with serving(limits=replace(QUIET_LIMITS, login_free=3, login_wait_s=1000.0)) as served:
        answers = await asyncio.gather(*(log_in(served, "admin", "geheim") for _ in range(60)))
        statuses = Counter(status for status, _, _ in answers)
        assert set(statuses) == {401, 429}
        # The fourth one starts the wait, and one more can be checked concurrently.
        assert statuses[401] <= 4 + 1


async def test_full_login_queue_returns_503_with_retry_after(
    caplog: pytest.LogCaptureFixture,
) -> None:
    metrics = Metrics()
    guesses = ClientLimits(replace(QUIET_LIMITS, logins_waiting=1), metrics, DEMO_ACCOUNTS).login_throttle
    is_looked_at = asyncio.Event()

    async def look() -> LoginFailure:
        await is_looked_at.wait()
        return LoginFailure.WRONG

    attempts = [asyncio.create_task(guesses.attempt(f"geheim{number}", "192.0.2.1", look)) for number in range(3)]
    await asyncio.sleep(0)
    rejection = await guesses.attempt("geheim4", "192.0.2.1", look)
    assert isinstance(rejection, web.Response)
    assert rejection.status == 503
    assert rejection.headers["Retry-After"] == "1"
    assert rejection.text == "Too many concurrent logins: try again in 1 s\n"
    is_looked_at.set()
    assert await asyncio.gather(*attempts) == [LoginFailure.WRONG] * 3
    assert metrics.logins["busy"] == 1
    assert logged(caplog, "192.0.2.1: 1 logins are waiting") == 1
