"""Account store interface, argon2id password hashing (RFC 9106) and in-memory accounts."""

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

    A valid name has 1 to 64 printable characters in Unicode NFC, contains no spaces, and does not start with "-".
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
    """Password hasher that uses argon2id with the parameters recommended by OWASP.

    Hashing or verifying a password takes about 20 MB and 50 ms, so keep both off the event loop.

    Args:
        hasher: A hasher with custom parameters, or None to use the recommended ones.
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
            hashed: A result of `hash`, or None for an unknown user. In that case, a dummy hash is checked and False is
                returned, so that timing does not reveal which users exist.
        """
        if is_too_long(password):
            return False
        try:
            return self._hasher.verify(self._dummy_hash if hashed is None else hashed, _bytes(password))
        except VerificationError, InvalidHashError:
            return False

    def is_outdated(self, hashed: str) -> bool:
        """Return whether a stored hash uses outdated argon2 parameters and needs rehashing."""
        return self._hasher.check_needs_rehash(hashed)

    def _create_dummy_hash(self) -> str:
        # Use random bytes as the digest: finding a matching password is as unlikely as guessing a real one.
        hasher = self._hasher
        salt, tag = (
            base64.b64encode(secrets.token_bytes(size)).decode().rstrip("=")
            for size in (hasher.salt_len, hasher.hash_len)
        )
        parameters = f"m={hasher.memory_cost},t={hasher.time_cost},p={hasher.parallelism}"
        return f"$argon2id$v=19${parameters}${salt}${tag}"


def is_too_long(password: str) -> bool:
    """Return whether the password exceeds the maximum length and can be rejected without hashing."""
    return len(password) > MAX_PASSWORD_BYTES or len(_bytes(password)) > MAX_PASSWORD_BYTES


def _bytes(password: str) -> bytes:
    return password.encode("utf-8", "surrogatepass")


class AccountRole(enum.StrEnum):
    """User roles, as defined by the Go gateway.

    `admin` has full access. The other roles can log in, and can monitor the cluster if the configuration allows it.
    """

    ADMIN = "admin"
    USER = "user"
    READONLY = "readonly"


@dataclass(frozen=True, slots=True)
class Account:
    """An account, without its password.

    Attributes:
        username: The login name.
        role: The role that determines the user's permissions.
        revision: Incremented when the password or the role changes, or the account is disabled or enabled. Sessions of
            an older revision are revoked.
    """

    username: str
    role: AccountRole
    revision: int = 0


class LoginFailure(enum.Enum):
    """Reason for a failed login. Clients get the same response for WRONG and DISABLED."""

    WRONG = enum.auto()
    """The user is unknown, or the password is wrong."""
    DISABLED = enum.auto()
    BUSY = enum.auto()
    """The account store is temporarily unavailable."""


class Accounts(Protocol):
    """Interface for account stores, which verify passwords and may keep a history of login addresses."""

    async def verify(self, username: str, password: str) -> Account | LoginFailure:
        """Verify a password and return the account or the failure reason. Takes equally long for unknown users."""

    def find(self, username: str) -> Account | None:
        """Return the account as of the last `reload`, or None if it is deleted or disabled. Never blocks."""

    async def reload(self) -> None:
        """Load changes made by other processes. Never raises."""

    def logins(self) -> Iterable[tuple[str, str]]:
        """Return the saved logins as (username, address) pairs, oldest first.

        Implementations can block on file I/O, but must not raise.
        """

    async def save_login(self, username: str, address: str) -> None:
        """Record that a user logged in from `address`, the client's IPv4 address or IPv6 /64 network.

        Does nothing for accounts that exist only in memory. Never raises.
        """


class FixedAccounts:
    """Immutable in-memory implementation of `Accounts`.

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
        """Return the account, or None if there is no such user."""
        return self._accounts.get(username)

    async def reload(self) -> None:
        """Do nothing, since fixed accounts never change."""

    def logins(self) -> Iterable[tuple[str, str]]:
        """Return an empty tuple, since logins are not saved."""
        return ()

    async def save_login(self, username: str, address: str) -> None:
        """Do nothing, since in-memory accounts have no login history."""

    def _digest(self, password: str) -> bytes:
        # A keyed hash has a fixed length for a constant-time comparison, and cannot be looked up in a table.
        return hashlib.blake2b(_bytes(password), key=self._key).digest()


DEMO_ACCOUNTS: Final = FixedAccounts(
    {Account("admin", AccountRole.ADMIN): "admin123", Account("viewer", AccountRole.READONLY): "viewer123"}
)
"""Built-in demo accounts. Their passwords are public, so only use them on a loopback address."""
