"""Monitors that share an account, and with it the Go gateway's rate limit."""

import logging

import pytest

from helios_desktop.core.model.observation import Cause, ConnectionChange, Phase
from helios_desktop.core.monitor.connection_log import ConnectionLog
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.helios.effects import Poll, ReadEnded, StartRead, Wake
from helios_desktop.core.sources.helios.timers import LIMITED_S
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.failures import Failure
from helios_protocol.endpoints import RestCall
from helios_protocol.messages import Latency
from helios_protocol.timestamps import NS
from tests.core.sources.helios.connection_driver import ConnectionDriver, connecting, live
from tests.core.sources.helios.small_gateway import watched
from tests.support.go_gateway.gateway import FakeGoGateway
from tests.support.go_gateway.rate_limiter import CAPACITY, RateLimiter

LIMITED = Failure(Cause.SERVER_ERROR, "429 Rate limit exceeded")


def test_limiter_refills_only_in_whole_idle_seconds() -> None:
    now_ns = 0
    limiter = RateLimiter(lambda: now_ns)
    assert sum(limiter.allow("ada") for _ in range(2 * CAPACITY)) == 100
    assert limiter.allow("bob")

    for _ in range(10):
        now_ns += 6 * NS // 10
        assert not limiter.allow("ada")

    now_ns += 5 * NS
    assert sum(limiter.allow("ada") for _ in range(10)) == 5


def poll_together(accounts: list[str]) -> list[ConnectionDriver]:
    """Run one monitor per entry for ten minutes against one gateway."""
    drivers = [live(token="given") for _ in accounts]
    limiter = RateLimiter(lambda: drivers[0].now_ns)
    for step in range(2400):
        for driver, account in zip(drivers, accounts, strict=True):
            driver.now_ns += NS // 4
            driver.connection.accept_frame(1, driver.now_ns)
            for effect in driver.give(Wake() if step else Poll(frozenset(RestCall))):
                if isinstance(effect, StartRead):
                    is_allowed = limiter.allow(account)
                    driver.give(ReadEnded(effect.number, 200) if is_allowed else ReadEnded(effect.number, 429, LIMITED))
    return drivers


def live_causes(driver: ConnectionDriver) -> list[Cause]:
    return [change.cause for change in driver.changes if change.phase is Phase.LIVE]


@pytest.mark.slow
def test_shared_account_is_reported_once() -> None:
    *_others, last = poll_together(["ada"] * 3)
    assert live_causes(last) == [Cause.NONE, Cause.RATE_LIMITED]


@pytest.mark.slow
def test_own_accounts_stay_within_the_limit() -> None:
    assert [live_causes(driver) for driver in poll_together(["ada", "bob", "eve"])] == [[Cause.NONE]] * 3


def test_rate_limit_ends_after_a_quiet_period() -> None:
    driver = live(token="given")
    driver.give(Poll(frozenset({RestCall.LATENCY})))
    driver.give(ReadEnded(1, 429, LIMITED))

    driver.live_for(LIMITED_S - 10)
    assert live_causes(driver) == [Cause.NONE, Cause.RATE_LIMITED]
    driver.live_for(20)
    assert live_causes(driver) == [Cause.NONE, Cause.RATE_LIMITED, Cause.NONE]


def test_rate_limit_is_reported_while_the_socket_is_blocked() -> None:
    driver = connecting(token="given")
    driver.block()

    driver.poll_status(429, LIMITED)
    assert (driver.last.phase, driver.last.cause) == (Phase.POLLING, Cause.RATE_LIMITED)

    for _ in range(int(LIMITED_S) // 4):
        driver.poll_status(200)
    assert driver.last.cause is Cause.SOCKET_BLOCKED


async def test_go_gateway_limits_all_tokens_of_an_account() -> None:
    async with FakeGoGateway() as gateway:
        limiter = gateway.accounts.limiter
        limiter.now_ns = lambda: 0
        while limiter.allow("admin"):
            pass

        [address] = parse_addresses(gateway.url)
        async with watched(address, credentials=Credentials("admin", "admin123")) as (watcher, session):
            session.poll(frozenset({Latency}))
            await watcher.until(lambda: any(change.cause is Cause.RATE_LIMITED for change in watcher.changes))

    assert watcher.answers[0].text == "Rate limit exceeded\n"


def test_advice_is_logged_once_per_cluster(caplog: pytest.LogCaptureFixture) -> None:
    log = ConnectionLog()

    for cause in (Cause.RATE_LIMITED, Cause.NONE, Cause.RATE_LIMITED):
        for server in ("node1", "node2"):
            log.add("prod", server, ConnectionChange(Phase.LIVE, cause))

    [warning] = [record.getMessage() for record in caplog.records if record.levelno > logging.INFO]
    assert "give each monitor its own account" in warning
