"""Fixtures that give the CLI and the gateway access to an account file that does not exist yet."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from helios_gateway.accounts.account_database import (
    AccountDatabase,
    AccountFile,
)
from tests.gateway.accounts.passwords import WatchedPasswords


@pytest.fixture
def passwords() -> WatchedPasswords:
    return WatchedPasswords()


@pytest.fixture
def database(tmp_path: Path) -> Iterator[AccountDatabase]:
    """The account database that the CLI writes to."""
    with closing(AccountDatabase(tmp_path / "data" / "accounts.sqlite")) as database:
        yield database


@pytest.fixture
def file(database: AccountDatabase, passwords: WatchedPasswords) -> Iterator[AccountFile]:
    """The gateway's view of the account file."""
    with closing(AccountFile(database.path, passwords)) as file:
        yield file
