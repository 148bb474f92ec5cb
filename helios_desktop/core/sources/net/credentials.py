"""The credentials for a cluster, and the passwords that its gateways have refused."""

import asyncio
import re
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import ExitStack, asynccontextmanager
from dataclasses import dataclass, field, replace
from typing import Final, NamedTuple, TypeVar

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.scope import Scope

T = TypeVar("T")

OPAQUE_TOKEN_LIFE_S: Final = 900
"""A token that states no lifetime is valid for this long: the Go gateway always uses 15 minutes."""
_BEFORE_TOKEN: Final = re.compile(
    r"""[\s"'\ufeff]*((-H\s*["']?)?authorization["']?\s*[:=][\s"']*)?(bearer(\s+|$))?[\s"']*""", re.IGNORECASE
)
_TURN_S: Final = 3.0
"""A login holds up the next one for at most this long. Its gateway may be unreachable."""


class _Key(NamedTuple):
    """An account, and its `scope`: a gateway, a cluster, or "" for everywhere."""

    username: str
    password: str
    scope: str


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
        scope: Where the secrets may be sent, which `ClusterConfig.endpoint` enforces. None for no restriction, as for
            secrets that were typed, or read from a file or the environment.
    """

    username: str = ""
    password: str = field(repr=False, default="")
    token: str = field(repr=False, default="")
    is_typed: bool = field(repr=False, default=False, compare=False)
    scope: Scope | None = field(repr=False, default=None, compare=False)

    @property
    def has_login(self) -> bool:
        """Return whether the user can log in. An empty password counts, since the Go gateway accepts it."""
        return bool(self.username)

    @property
    def has_secret(self) -> bool:
        """Return whether there is a password or a token."""
        return bool(self.password or self.token)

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
        self._refused: dict[_Key, tuple[str, Failure]] = {}
        self._accepted: set[_Key] = set()
        self._turns: defaultdict[_Key, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def log_in(
        self,
        credentials: Credentials,
        gateway: str,
        log_in: Callable[[], Awaitable[T]],
        *,
        is_renewal: bool,
        cluster: str = "",
    ) -> T:
        """Log in, unless the password was refused before, and remember a refusal.

        The gateways of a cluster get a password one at a time, until one accepts it. A refusal before that blocks it
        for the cluster. A later one blocks it only for that gateway, because each can have its own accounts.

        Args:
            credentials: The username and password that `log_in` sends.
            gateway: The server's `Address.name`.
            log_in: Sends the login request.
            is_renewal: The password has worked at this gateway. A refusal then means that it was changed, and blocks it
                everywhere. Renewals take turns too, because the tokens of a cluster expire together.
            cluster: The same for all gateways of one cluster.

        Returns:
            The result of `log_in`.

        Raises:
            CallError: The login failed, or the password was refused before.
        """
        account = credentials.username, credentials.password
        shared = _Key(*account, f"cluster {cluster}")
        async with self._turn(shared, is_renewal=is_renewal):
            self._check(gateway, (_Key(*account, gateway), shared, _Key(*account, "")))
            try:
                result = await log_in()
            except CallError as error:
                if error.failure.cause is Cause.BAD_CREDENTIALS:
                    # What only a proxy has refused says nothing about the other gateways.
                    is_own = shared in self._accepted or error.failure.diagnosis
                    if is_renewal:
                        key = _Key(*account, "")
                    elif is_own:
                        key = _Key(*account, gateway)
                    else:
                        key = shared
                    self._refused.setdefault(key, (gateway, error.failure))
                raise
            self._accepted.add(shared)
            return result

    @asynccontextmanager
    async def _turn(self, key: _Key, *, is_renewal: bool) -> AsyncIterator[None]:
        with ExitStack() as turn:
            await self._turns[key].acquire()
            turn.callback(self._turns[key].release)
            if key in self._accepted and not is_renewal:
                turn.close()
            else:
                turn.callback(asyncio.get_running_loop().call_later(_TURN_S, turn.close).cancel)
            yield

    def allow(self, credentials: Credentials) -> bool:
        """Allow this password again. Return whether it had been refused."""
        account = (credentials.username, credentials.password)
        found = [key for key in self._refused if (key.username, key.password) == account]
        for key in found:
            del self._refused[key]
        return bool(found)

    def allow_unconfirmed(self, credentials: Credentials) -> None:
        """Allow this password again where only a proxy has refused it, and not the gateway itself."""
        for key, (_gateway, failure) in list(self._refused.items()):
            if (key.username, key.password) == (credentials.username, credentials.password) and failure.diagnosis:
                del self._refused[key]

    def _check(self, gateway: str, keys: Iterable[_Key]) -> None:
        for key in keys:
            if (refused := self._refused.get(key)) is not None:
                refused_by, failure = refused
                if refused_by != gateway:
                    failure = replace(failure, detail=f"{refused_by}: {failure.detail}")
                raise CallError(failure)


def clean_token(text: str) -> str:
    """Return the token in the first line of a text, without quotes, `Bearer` or `Authorization: Bearer` around it."""
    return _BEFORE_TOKEN.sub("", text, count=1).partition("\n")[0].rstrip("\"' \t\r\n\ufeff\xa0")
