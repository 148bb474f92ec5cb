"""The credentials for a cluster, and the passwords that its gateways have refused."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final, TypeVar

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure

T = TypeVar("T")

OPAQUE_TOKEN_LIFE_S: Final = 900
"""Lifetime of a token that does not contain one: the Go gateway always uses 15 minutes."""
_BEFORE_TOKEN: Final = re.compile(
    r"""[\s"'\ufeff]*((-H\s*["']?)?authorization["']?\s*[:=][\s"']*)?(bearer(\s+|$))?[\s"']*""", re.IGNORECASE
)
_MAX_RENEWAL_WAIT_S: Final = 3.0
"""How long a renewal waits for another one, whose gateway may be unreachable."""


@dataclass(frozen=True)
class Credentials:
    """A user name with a password, a token, or both; neither is ever printed.

    A token is used first, as it is. With a user name, a new one is fetched by login when the token is refused or
    expires; a token alone is used until the gateway refuses it.

    Attributes:
        username: The user to log in as; "" for no login.
        password: That user's password, which can be empty.
        token: A bearer token; "" for none.
        is_typed: The user has just entered the password, so it is tried even if it was refused before.
    """

    username: str = ""
    password: str = field(repr=False, default="")
    token: str = field(repr=False, default="")
    is_typed: bool = field(repr=False, default=False, compare=False)

    @property
    def has_login(self) -> bool:
        """Return whether the user can log in. An empty password counts, since the Go gateway accepts it."""
        return bool(self.username)

    @property
    def is_anonymous(self) -> bool:
        """Return whether there is no secret to send. The server may need none."""
        return not (self.username or self.token)


class RefusedPasswords:
    """Prevents repeated logins with a refused password, because these lock the account.

    Send each login through `log_in`, which remembers refusals. `allow` unblocks a password.

    All sessions of a program share one object: several gateways can check the same account.
    """

    def __init__(self) -> None:
        self._refused: dict[tuple[str, str, str], tuple[str, Failure]] = {}
        self._renewing = asyncio.Lock()

    async def log_in(
        self,
        credentials: Credentials,
        gateway: str,
        log_in: Callable[[], Awaitable[T]],
        *,
        is_renewal: bool,
    ) -> T:
        """Log in, unless the password was refused before, and remember a refusal.

        Args:
            credentials: The username and password that `log_in` sends.
            gateway: The server's `Address.name`.
            log_in: Sends the login request.
            is_renewal: The password has worked before. A refusal then means that it was changed, and blocks it for all
                gateways. Otherwise only this gateway is blocked, because each can have its own accounts.

        Returns:
            The result of `log_in`.

        Raises:
            CallError: The login failed, or the password was refused before.
        """
        has_lock = False
        if is_renewal:
            # The tokens of one cluster expire together: the others wait for the result of the first renewal.
            with suppress(TimeoutError):
                async with asyncio.timeout(_MAX_RENEWAL_WAIT_S):
                    has_lock = await self._renewing.acquire()
        try:
            self._check(credentials, gateway)
            try:
                return await log_in()
            except CallError as error:
                if error.failure.cause is Cause.BAD_CREDENTIALS:
                    self.add(credentials, gateway, error.failure, is_renewal=is_renewal)
                raise
        finally:
            if has_lock:
                self._renewing.release()

    def add(self, credentials: Credentials, gateway: str, failure: Failure, *, is_renewal: bool = False) -> None:
        """Record that a password was refused.

        Args:
            credentials: The refused username and password.
            gateway: The `Address.name` of the server that refused them.
            failure: What later calls of `log_in` fail with.
            is_renewal: Block the password for all gateways, and not only for `gateway`.
        """
        key = (credentials.username, credentials.password, "" if is_renewal else gateway)
        self._refused.setdefault(key, (gateway, failure))

    def allow(self, credentials: Credentials) -> bool:
        """Allow this password again. Return whether it had been refused."""
        account = (credentials.username, credentials.password)
        found = [key for key in self._refused if key[:2] == account]
        for key in found:
            del self._refused[key]
        return bool(found)

    def allow_unconfirmed(self, credentials: Credentials) -> None:
        """Allow this password again where only a proxy has refused it, and not the gateway itself."""
        for key, (_gateway, failure) in list(self._refused.items()):
            if key[:2] == (credentials.username, credentials.password) and failure.diagnosis:
                del self._refused[key]

    def _check(self, credentials: Credentials, gateway: str) -> None:
        for refused_for in (gateway, ""):
            refused = self._refused.get((credentials.username, credentials.password, refused_for))
            if refused is not None:
                refused_by, failure = refused
                if refused_by != gateway:
                    failure = replace(failure, detail=f"{refused_by}: {failure.detail}")
                raise CallError(failure)


def clean_token(text: str) -> str:
    """Return the token in the first line of a text, without quotes, `Bearer` or `Authorization: Bearer` around it."""
    return _BEFORE_TOKEN.sub("", text, count=1).partition("\n")[0].rstrip("\"' \t\r\n\ufeff\xa0")
