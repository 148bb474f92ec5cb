"""Accounts: the interface that the gateway needs, passwords hashed with argon2id (RFC 9106), and fixed accounts."""

import base64
import enum
import hashlib
import hmac
import secrets
import unicodedata
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Final, Protocol

from argon2 import PasswordHasher
from argon2.exceptions import InvalidHashError, VerificationError

MIN_PASSWORD_BYTES: Final = 8
MAX_PASSWORD_BYTES: Final = 1024
MAX_USERNAME_LENGTH: Final = 64


def check_username(username: str) -> None:
    """Raise `ValueError` if a username is invalid.

    A valid name has 1 to 64 printable characters in Unicode NFC, contains no spaces, and does not begin with "-".
    """
    if not 1 <= len(username) <= MAX_USERNAME_LENGTH:
        raise ValueError(f"a username must have 1 to {MAX_USERNAME_LENGTH} characters, not {len(username)}")
    if not all(character.isprintable() and not character.isspace() for character in username):
        raise ValueError("a username cannot contain spaces or control characters")
    if username.startswith("-"):
        raise ValueError("a username cannot begin with '-', because it would look like an option")
    if not unicodedata.is_normalized("NFC", username):
        raise ValueError("a username must be in the composed Unicode form (NFC)")


def is_valid_password(password: str) -> bool:
    """Return whether a new password has an allowed length: 8 to 1024 bytes in UTF-8."""
    return MIN_PASSWORD_BYTES <= len(_bytes(password)) <= MAX_PASSWORD_BYTES


class Passwords:
    """Hashes and verifies passwords with argon2id, using the parameters that OWASP recommends.

    Each call takes about 20 MB and 50 ms, so never call it in the event loop.

    Args:
        hasher: A hasher with other parameters; None for the recommended parameters.
    """

    def __init__(self, hasher: PasswordHasher | None = None) -> None:
        self._hasher = hasher or PasswordHasher(time_cost=2, memory_cost=19_456, parallelism=1)
        self._dummy_hash = self._create_dummy_hash()

    def hash(self, password: str) -> str:
        """Return a salted hash that includes its parameters."""
        return self._hasher.hash(_bytes(password))

    def is_correct(self, password: str, hashed: str | None) -> bool:
        """Return whether the password matches the hash.

        Args:
            password: The password in plain text.
            hashed: A result of `hash`, or None for an unknown user. None returns False, but takes the same time, so
                that the delay does not reveal which users exist.
        """
        if is_too_long(password):
            return False
        try:
            return self._hasher.verify(self._dummy_hash if hashed is None else hashed, _bytes(password))
        except (VerificationError, InvalidHashError):
            return False

    def is_outdated(self, hashed: str) -> bool:
        """Return whether a stored hash has other argon2 parameters than `hash` uses now, and should be replaced."""
        return self._hasher.check_needs_rehash(hashed)

    def _create_dummy_hash(self) -> str:
        # Random bytes instead of a hash: finding a password for them is as unlikely as guessing one.
        hasher = self._hasher
        salt, tag = (
            base64.b64encode(secrets.token_bytes(size)).decode().rstrip("=")
            for size in (hasher.salt_len, hasher.hash_len)
        )
        parameters = f"m={hasher.memory_cost},t={hasher.time_cost},p={hasher.parallelism}"
        return f"$argon2id$v=19${parameters}${salt}${tag}"


def is_too_long(password: str) -> bool:
    """Return whether the password is too long for any account, so that it need not be hashed."""
    return len(password) > MAX_PASSWORD_BYTES or len(_bytes(password)) > MAX_PASSWORD_BYTES


def _bytes(password: str) -> bytes:
    return password.encode("utf-8", "surrogatepass")


class AccountRole(enum.StrEnum):
    """The roles of the Go gateway.

    `admin` is allowed everything; the others can log in, and watch if that is configured.
    """

    ADMIN = "admin"
    USER = "user"
    READONLY = "readonly"


@dataclass(frozen=True, slots=True)
class Account:
    """An account, without its password.

    Attributes:
        username: The login name.
        role: What the user is allowed to do.
        revision: Incremented when the password or the role changes, or the account is disabled or enabled. Sessions of
            an older revision are revoked.
    """

    username: str
    role: AccountRole
    revision: int = 0


class LoginFailure(enum.Enum):
    """Why a login failed. Clients can only distinguish BUSY from the others."""

    WRONG = enum.auto()
    """The user is unknown, or the password is wrong."""
    DISABLED = enum.auto()
    BUSY = enum.auto()
    """The accounts cannot be read at the moment."""


class Accounts(Protocol):
    """A store of user accounts, which verifies passwords and can remember the addresses of earlier logins."""

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Check a password, and return the account or the reason for the failure. An unknown user takes as long."""

    def find(self, username: str) -> Account | None:
        """Return the account as of the last `reload`, or None if it is deleted or disabled. Never blocks."""

    async def reload(self) -> None:
        """Load changes made by other processes. Never raises."""

    def logins(self) -> Iterable[tuple[str, str]]:
        """Return username and address of earlier logins, oldest first. Blocks, and never raises."""

    async def save_login(self, username: str, address: str) -> None:
        """Store that a user has logged in from `address`, a client's IP address as returned by `rate_key`.

        Does nothing for accounts that exist only in memory. Never raises.
        """


class FixedAccounts:
    """Implements `Accounts` with accounts in memory that never change.

    Args:
        passwords: The plain-text password of each account.
    """

    def __init__(self, passwords: Mapping[Account, str]) -> None:
        self._key = secrets.token_bytes(32)
        self._accounts = {account.username: account for account in passwords}
        self._digests = {account.username: self._digest(password) for account, password in passwords.items()}
        self._no_digest = secrets.token_bytes(64)

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Return the account if the password is correct, otherwise `LoginFailure.WRONG`."""
        is_correct = hmac.compare_digest(self._digest(password), self._digests.get(username, self._no_digest))
        return self._accounts[username] if is_correct else LoginFailure.WRONG

    def find(self, username: str) -> Account | None:
        """Return the account, or None."""
        return self._accounts.get(username)

    async def reload(self) -> None:
        """Do nothing."""

    def logins(self) -> Iterable[tuple[str, str]]:
        """Return nothing, because logins are not saved."""
        return ()

    async def save_login(self, username: str, address: str) -> None:
        """Do nothing: accounts in memory do not store the addresses of logins."""

    def _digest(self, password: str) -> bytes:
        # A keyed hash has a fixed length for a constant-time comparison, and cannot be looked up in a table.
        return hashlib.blake2b(_bytes(password), key=self._key).digest()


DEMO_ACCOUNTS: Final = FixedAccounts(
    {Account("admin", AccountRole.ADMIN): "admin123", Account("viewer", AccountRole.READONLY): "viewer123"}
)
"""The passwords are public, so these accounts must only be used on a loopback address."""
