"""Login throttling when a user logs in from a new address during a distributed dictionary attack."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.service.cli import main
from helios_gateway.accounts.account_database import AccountDatabase, AccountFile
from helios_gateway.accounts.accounts import AccountRole, LoginFailure
from helios_gateway.admission.addresses import rate_key
from helios_gateway.admission.limits import Limits
from helios_gateway.admission.login_throttle import LoginThrottle
from helios_gateway.admission.rejection_log import RejectionLog
from helios_gateway.metrics.counters import Metrics
from helios_protocol.endpoints import LoginResponse


class Attacked:
    """Login throttle driver for attacks on the user "ada". `guesses` counts the wrong passwords that were checked."""

    def __init__(self, accounts: AccountFile) -> None:
        self.now_s = 0.0
        self.guesses = 0
        self.path = accounts.path
        self._throttle = LoginThrottle(
            Limits(), RejectionLog(Metrics(), lambda: self.now_s), accounts, lambda: self.now_s
        )

    async def attack(self, addresses: int, minutes: int) -> None:
        """Guess a password from each address once per minute, exhausting the rate limit."""

        async def guess() -> LoginFailure:
            self.guesses += 1
            return LoginFailure.WRONG

        for _minute in range(minutes):
            self.now_s += 60
            for number in range(addresses):
                await self._throttle.attempt("ada", f"10.0.{number // 256}.{number % 256}", guess)

    async def logs_in(self, address: str) -> bool:
        """Return whether the right password is accepted."""

        async def accept() -> LoginResponse:
            return LoginResponse("token")

        return isinstance(await self._throttle.attempt("ada", rate_key(address), accept), LoginResponse)


@pytest.fixture
def attacked(tmp_path: Path) -> Iterator[Attacked]:
    with closing(AccountDatabase(tmp_path / "accounts.sqlite")) as database:
        database.add("ada", "hash", AccountRole.ADMIN)
    with closing(AccountFile(database.path)) as accounts:
        yield Attacked(accounts)


async def test_user_at_new_address_logs_in_during_attack(attacked: Attacked) -> None:
    await attacked.attack(addresses=80, minutes=30)
    assert await attacked.logs_in("192.0.2.7")
    assert attacked.guesses <= 100 + 30


@pytest.mark.parametrize("address", ["192.0.2.7", "2001:db8::7"])
async def test_admin_admits_user_when_reserve_is_exhausted(attacked: Attacked, address: str) -> None:
    await attacked.attack(addresses=300, minutes=3)
    assert attacked.guesses <= 100 + 3
    assert not await attacked.logs_in(address)
    assert main(["user", "allow", "ada", address, "--accounts", str(attacked.path)]) == 0
    attacked.now_s += 1
    assert await attacked.logs_in(address)
