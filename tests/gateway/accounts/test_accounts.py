"""Accounts in memory, accounts in a file that other processes change, and the demo accounts."""

import asyncio
import contextlib
import logging
import sqlite3
import stat
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, nullcontext
from pathlib import Path
from typing import Literal

import pytest
from argon2 import PasswordHasher, extract_parameters
from argon2.exceptions import VerifyMismatchError
from hypothesis import given
from hypothesis import strategies as st

from helios_gateway.accounts.account_database import (
    MAX_ADDRESSES,
    AccountDatabase,
    AccountFile,
    AccountFileError,
    DemoOrStoredAccounts,
)
from helios_gateway.accounts.accounts import (
    DEMO_ACCOUNTS,
    MAX_PASSWORD_BYTES,
    Account,
    AccountRole,
    FixedAccounts,
    LoginFailure,
    Passwords,
    check_username,
    is_valid_password,
)
from tests.gateway.accounts.passwords import CHEAP, SECRET, WatchedPasswords
from tests.support.systems import posix_files, removes_open_file
from tests.support.waiting import until


def add(database: AccountDatabase, username: str = "ada", role: AccountRole = AccountRole.ADMIN) -> None:
    database.add(username, CHEAP.hash(SECRET), role)


async def test_fixed_accounts_check_passwords_and_hide_them_in_repr() -> None:
    accounts = FixedAccounts({Account("ada", AccountRole.USER): SECRET})
    assert await accounts.verify("ada", SECRET) == Account("ada", AccountRole.USER) == accounts.find("ada")
    assert await accounts.verify("ada", SECRET + " ") is LoginFailure.WRONG
    assert await accounts.verify("eve", SECRET) is LoginFailure.WRONG
    assert accounts.find("eve") is None
    assert SECRET not in repr(vars(accounts))


@pytest.mark.parametrize(
    ("name", "fault"),
    [
        ("ada", ""),
        ("ада.й-1_@x", ""),
        ("x" * 64, ""),
        ("", "1 to 64"),
        ("x" * 65, "not 65"),
        ("a b", "cannot contain spaces"),
        ("a\n", "control characters"),
        ("a\x1b[2J", "control characters"),
        ("a\u202eb", "control characters"),
        ("a\ud800", "control characters"),
        ("\u00a0", "cannot contain spaces"),
        ("-x", "cannot begin with '-'"),
        ("e\u0301", "composed Unicode form"),
    ],
)
def test_username_has_only_visible_characters(name: str, fault: str) -> None:
    with pytest.raises(ValueError, match=fault) if fault else nullcontext():
        check_username(name)


@pytest.mark.slow
@given(st.text(st.characters(categories=["C", "Z"]), min_size=1), st.text(), st.text())
def test_username_with_invisible_characters_is_invalid(unseen: str, before: str, after: str) -> None:
    with pytest.raises(ValueError, match="a username"):
        check_username(before + unseen + after)


def test_password_length_is_limited_in_bytes() -> None:
    assert is_valid_password("é" * 4)
    assert not is_valid_password("x" * 7)
    assert is_valid_password("x" * MAX_PASSWORD_BYTES)
    assert not is_valid_password("é" * 513)


async def test_password_of_a_stored_account_is_checked(database: AccountDatabase, file: AccountFile) -> None:
    add(database)
    account = await file.verify("ada", SECRET)
    assert account == Account("ada", AccountRole.ADMIN, 1)
    assert file.find("ada") == account
    assert await file.verify("ada", SECRET[:-1]) is LoginFailure.WRONG


async def test_unknown_user_takes_as_long_as_a_wrong_password(
    database: AccountDatabase, file: AccountFile, passwords: WatchedPasswords
) -> None:
    add(database)
    for name in ("eve", "", "a\ud800", "x" * 1000):
        assert await file.verify(name, SECRET) is LoginFailure.WRONG
    assert passwords.checked == [False] * 4


def test_dummy_hash_has_the_parameters_of_real_hashes() -> None:
    class Seeing(PasswordHasher):
        seen = ""

        def verify(self, hash: str | bytes, password: str | bytes) -> Literal[True]:  # noqa: A002  # argon2's own
            """Record the hash, then verify the password against it."""
            Seeing.seen = str(hash)
            return super().verify(hash, password)

    passwords = Passwords(Seeing(time_cost=1, memory_cost=8, parallelism=1))
    assert not passwords.is_correct(SECRET, None)
    assert extract_parameters(Seeing.seen) == extract_parameters(passwords.hash(SECRET))
    # It is compared to the end, and does not fail for its form.
    with pytest.raises(VerifyMismatchError):
        CHEAP.verify(Seeing.seen, SECRET)


def test_hash_is_argon2id_with_owasp_parameters() -> None:
    assert Passwords().hash(SECRET).startswith("$argon2id$v=19$m=19456,t=2,p=1$")


async def test_too_long_password_is_not_hashed(
    database: AccountDatabase, file: AccountFile, passwords: WatchedPasswords
) -> None:
    add(database)
    assert await file.verify("ada", "x" * (MAX_PASSWORD_BYTES + 1)) is LoginFailure.WRONG
    assert await file.verify("ada", "é" * MAX_PASSWORD_BYTES) is LoginFailure.WRONG
    assert passwords.checked == []


async def test_disabled_account_cannot_log_in_until_enabled(database: AccountDatabase, file: AccountFile) -> None:
    add(database)
    file.load()
    database.set_disabled("ada", is_disabled=True)
    assert await file.verify("ada", SECRET) is LoginFailure.DISABLED
    assert await file.verify("ada", "another one") is LoginFailure.WRONG
    await file.reload()
    assert file.find("ada") is None
    assert not file
    database.set_disabled("ada", is_disabled=False)
    await file.reload()
    assert file.find("ada") == Account("ada", AccountRole.ADMIN, 3)
    assert file


async def test_reload_applies_changes_of_another_process(database: AccountDatabase, file: AccountFile) -> None:
    add(database)
    file.load()
    database.set_role("ada", AccountRole.READONLY)
    add(database, "bob")
    assert file.find("ada") == Account("ada", AccountRole.ADMIN, 1)
    await file.reload()
    assert file.find("ada") == Account("ada", AccountRole.READONLY, 2)
    assert file.find("bob") == Account("bob", AccountRole.ADMIN, 1)
    database.set_hash("ada", CHEAP.hash("another one"))
    await file.reload()
    assert file.find("ada") == Account("ada", AccountRole.READONLY, 3)
    assert await file.verify("ada", SECRET) is LoginFailure.WRONG


async def test_outdated_hash_is_replaced_at_login(database: AccountDatabase, file: AccountFile) -> None:
    database.add("ada", PasswordHasher(time_cost=2, memory_cost=8, parallelism=1).hash(SECRET), AccountRole.USER)
    file.load()
    assert await file.verify("ada", SECRET) == file.find("ada")
    entry = database.find("ada")
    assert entry is not None
    assert not CHEAP.check_needs_rehash(entry.hash)
    assert entry.account.revision == 1
    assert await file.verify("ada", SECRET) == entry.account


@pytest.mark.parametrize("is_seen", [True, False], ids=["seen while it is hashed", "seen afterwards"])
async def test_account_disabled_during_login_cannot_log_in(
    database: AccountDatabase, file: AccountFile, passwords: WatchedPasswords, is_seen: bool
) -> None:
    add(database)
    file.load()
    passwords.may_go.clear()
    verifying = asyncio.create_task(file.verify("ada", SECRET))
    assert await asyncio.to_thread(passwords.is_asked.wait, 20)
    database.set_disabled("ada", is_disabled=True)
    if is_seen:
        await file.reload()
    passwords.may_go.set()
    assert await verifying == (LoginFailure.WRONG if is_seen else Account("ada", AccountRole.ADMIN, 1))
    # The next check of the accounts revokes that session.
    await file.reload()
    assert file.find("ada") is None


def test_hash_is_not_replaced_after_a_password_change(database: AccountDatabase) -> None:
    add(database)
    old, new, newest = (CHEAP.hash(password) for password in (SECRET, "another one", SECRET))
    database.set_hash("ada", new)
    database.replace_hash("ada", old, newest)
    entry = database.find("ada")
    assert entry is not None
    assert entry.hash == new


def test_accounts_are_reloaded_only_after_a_change(database: AccountDatabase) -> None:
    add(database)
    reader = AccountDatabase(database.path)
    assert reader.read_if_changed() == database.list_accounts()
    assert reader.read_if_changed() is None
    database.set_role("ada", AccountRole.USER)
    assert reader.read_if_changed() == database.list_accounts()
    assert reader.read_if_changed() is None
    reader.close()


async def test_two_passwords_are_hashed_concurrently(
    database: AccountDatabase, file: AccountFile, passwords: WatchedPasswords
) -> None:
    add(database)
    passwords.may_go.clear()
    verifying = [asyncio.create_task(file.verify("ada", SECRET)) for _ in range(10)]
    await until(lambda: len(passwords.threads) > 1)
    passwords.may_go.set()
    assert await asyncio.gather(*verifying) == [Account("ada", AccountRole.ADMIN, 1)] * 10
    assert len(passwords.threads) == 2


@posix_files
def test_account_file_is_private(database: AccountDatabase, caplog: pytest.LogCaptureFixture) -> None:
    add(database)
    beside = list(database.path.parent.iterdir())
    assert [path.name for path in sorted(beside)] == ["accounts.sqlite", "accounts.sqlite-shm", "accounts.sqlite-wal"]
    assert {stat.S_IMODE(path.stat().st_mode) for path in beside} == {0o600}
    assert stat.S_IMODE(database.path.parent.stat().st_mode) == 0o700
    database.close()
    database.path.chmod(0o644)
    assert len(database.list_accounts()) == 1
    database.set_hash("ada", "a hash that is only in the companion yet")
    beside = list(database.path.parent.iterdir())
    assert len(beside) == 3
    assert {stat.S_IMODE(path.stat().st_mode) for path in beside} == {0o600}
    assert "other users could read" in caplog.text


@posix_files
def test_other_files_are_rejected_and_not_changed(tmp_path: Path) -> None:
    text = tmp_path / "text"
    other = tmp_path / "other.sqlite"
    text.write_text("not a database, though it is long enough to have been one" * 20)
    with closing(sqlite3.connect(other)) as connection, connection:
        connection.execute("CREATE TABLE account (username)")
        connection.execute("PRAGMA user_version = 1")
    connection.close()
    for path in (text, other):
        path.chmod(0o644)
        before = path.read_bytes()
        database = AccountDatabase(path)
        with pytest.raises(AccountFileError, match=f"cannot use .*{path.name} as an account file"):
            add(database)
        database.close()
        assert path.read_bytes() == before
        assert stat.S_IMODE(path.stat().st_mode) == 0o644


def test_open_error_has_a_hint_about_permissions(tmp_path: Path) -> None:
    # A folder, since nothing keeps root from another user's file.
    database = AccountDatabase(tmp_path)
    with pytest.raises(AccountFileError, match="the file and its folder must belong to the user who runs this"):
        database.list_accounts()


def test_account_file_of_a_newer_version_is_rejected(database: AccountDatabase) -> None:
    add(database)
    database.close()
    with closing(sqlite3.connect(database.path)) as connection, connection:
        connection.execute("PRAGMA user_version = 2")
    connection.close()
    with pytest.raises(AccountFileError, match="created by a newer version of helios-gateway"):
        database.list_accounts()


def test_missing_account_file_is_an_error_and_not_created(database: AccountDatabase, file: AccountFile) -> None:
    with pytest.raises(AccountFileError, match="create it with `helios-gateway user add NAME --accounts FILE`"):
        file.load()
    with pytest.raises(AccountFileError, match="does not exist"):
        database.set_role("ada", AccountRole.USER)
    assert not database.path.exists()


@removes_open_file
async def test_deleted_account_file_blocks_logins_and_is_logged_once(
    database: AccountDatabase, file: AccountFile, caplog: pytest.LogCaptureFixture
) -> None:
    add(database)
    file.load()
    database.close()
    database.path.rename(database.path.with_name("aside"))
    for _ in range(3):
        await file.reload()
        assert await file.verify("ada", SECRET) is LoginFailure.BUSY
    assert file.find("ada") == Account("ada", AccountRole.ADMIN, 1)
    assert [record.levelno for record in caplog.records] == [logging.ERROR]
    assert "does not exist" in caplog.text
    # Another one in its place, as from a backup.
    other = AccountDatabase(database.path)
    add(other, "bob")
    await file.reload()
    assert file.find("ada") is None
    assert file.find("bob") == Account("bob", AccountRole.ADMIN, 1)
    assert isinstance(await file.verify("bob", SECRET), Account)
    other.close()


def test_concurrent_first_accounts_are_all_added(tmp_path: Path) -> None:
    databases = [AccountDatabase(tmp_path / "accounts.sqlite") for _ in range(8)]
    with ThreadPoolExecutor(8) as pool:
        for future in [pool.submit(add, database, f"user{number}") for number, database in enumerate(databases)]:
            future.result()
    assert len(databases[0].list_accounts()) == 8
    for database in databases:
        database.close()


def test_adding_the_first_account_waits_for_the_lock(
    database: AccountDatabase, monkeypatch: pytest.MonkeyPatch
) -> None:
    database.path.parent.mkdir()
    with contextlib.closing(sqlite3.connect(database.path, isolation_level=None)) as other:
        other.execute("BEGIN IMMEDIATE")
        monkeypatch.setattr(time, "sleep", lambda _s: other.execute("ROLLBACK"))
        add(database)
    assert len(database.list_accounts()) == 1


def test_duplicate_or_unknown_account_is_an_error(database: AccountDatabase) -> None:
    add(database)
    with pytest.raises(AccountFileError, match="already has an account ada"):
        add(database)
    with pytest.raises(AccountFileError, match="has no account eve"):
        database.set_role("eve", AccountRole.ADMIN)
    assert SECRET not in repr(database.list_accounts())
    assert "argon2" not in repr(database.list_accounts())


@removes_open_file
async def test_first_account_disables_the_demo_accounts_permanently(
    database: AccountDatabase, file: AccountFile
) -> None:
    accounts = DemoOrStoredAccounts(file)
    demo = await accounts.verify("admin", "admin123")
    assert demo == DEMO_ACCOUNTS.find("admin") == accounts.find("admin")
    assert accounts.is_demo()
    database.add("admin", CHEAP.hash(SECRET), AccountRole.ADMIN)
    assert await accounts.verify("admin", "admin123") is LoginFailure.WRONG
    await accounts.reload()
    assert accounts.find("admin") not in (None, demo)
    assert isinstance(await accounts.verify("admin", SECRET), Account)
    database.set_disabled("admin", is_disabled=True)
    await accounts.reload()
    assert accounts.find("admin") is None
    database.close()
    database.path.unlink()
    await accounts.reload()
    assert not accounts.is_demo()
    assert await accounts.verify("admin", "admin123") is LoginFailure.BUSY


async def test_damaged_file_keeps_demo_accounts_off(database: AccountDatabase, file: AccountFile) -> None:
    database.path.parent.mkdir()
    database.path.write_text("not a database" * 100)
    accounts = DemoOrStoredAccounts(file)
    await accounts.reload()
    assert accounts.find("admin") is None
    assert await accounts.verify("admin", "admin123") is LoginFailure.BUSY


@posix_files
async def test_inaccessible_account_path_disables_the_demo_accounts(
    tmp_path: Path, passwords: WatchedPasswords, caplog: pytest.LogCaptureFixture
) -> None:
    file = AccountFile(tmp_path / ("a" * 300), passwords)
    accounts = DemoOrStoredAccounts(file)
    await accounts.reload()
    assert not accounts.is_demo()
    assert await accounts.verify("admin", "admin123") is LoginFailure.BUSY
    assert "cannot open " in caplog.text
    file.close()


async def test_missing_file_keeps_forbidden_demo_accounts_off(file: AccountFile) -> None:
    accounts = DemoOrStoredAccounts(file, is_demo_allowed=False)
    assert not accounts.is_demo()
    assert accounts.find("admin") is None
    assert await accounts.verify("admin", "admin123") is LoginFailure.BUSY


async def test_login_addresses_are_capped_and_persisted(database: AccountDatabase, passwords: WatchedPasswords) -> None:
    add(database)
    file = AccountFile(database.path, passwords)
    assert file.logins() == []
    for number in range(MAX_ADDRESSES + 2):
        await file.save_login("ada", f"192.0.2.{number}")
    await file.save_login("ada", "192.0.2.2")
    await file.save_login("bob", "192.0.2.1")
    file.close()
    reopened_file = AccountFile(database.path, passwords)
    logins = reopened_file.logins()
    reopened_file.close()
    assert len(logins) == MAX_ADDRESSES + 1
    # The one that was used longest ago is deleted first.
    assert logins[0] == ("ada", "192.0.2.3")
    assert logins[-2:] == [("ada", "192.0.2.2"), ("bob", "192.0.2.1")]


async def test_damaged_login_addresses_do_not_prevent_logins(
    database: AccountDatabase, passwords: WatchedPasswords, caplog: pytest.LogCaptureFixture
) -> None:
    add(database)
    database.save_login("ada", "192.0.2.1")
    database.close()
    with sqlite3.connect(database.path) as connection:
        pages = [page for (page,) in connection.execute("SELECT rootpage FROM sqlite_schema WHERE tbl_name = 'login'")]
        (page_size,) = connection.execute("PRAGMA page_size").fetchone()
    connection.close()
    with database.path.open("r+b") as raw:
        for page in pages:
            raw.seek((page - 1) * page_size)
            raw.write(b"\xff" * page_size)
    file = AccountFile(database.path, passwords)
    file.load()
    assert file.logins() == []
    assert await file.verify("ada", SECRET) == Account("ada", AccountRole.ADMIN, 1)
    await file.save_login("ada", "192.0.2.1")
    file.close()
    assert "all addresses count as new" in caplog.text
    assert "the address of a login was not saved" in caplog.text
