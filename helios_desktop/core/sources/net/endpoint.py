"""All that is needed to connect to one server."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import OPAQUE_TOKEN_LIFE_S, Credentials
from helios_desktop.core.sources.net.tls import Tls


@dataclass(frozen=True, slots=True)
class Question:
    """A prompt for a missing password.

    Attributes:
        host: The name or address of the cluster.
        text: The prompt, such as "Password for ada:".
    """

    host: str
    text: str


Ask = Callable[[Question], Awaitable[str | None]]
"""Returns the password, or None if the user declines. If it is cancelled, the question is withdrawn."""


@dataclass(frozen=True)
class Endpoint:
    """How to connect to one server.

    Attributes:
        address: The server.
        credentials: The login or token, which can be anonymous.
        tls: The certificates and verification settings.
        allows_plain_text: Whether secrets may be sent unencrypted to another machine.
        opaque_token_life_s: The assumed lifetime of tokens that do not contain one.
        login_path: A URL path to try before the known login paths; "" for none.
        metrics_port: Where the server has its metrics, 0 to try the usual ports.
    """

    address: Address
    credentials: Credentials = field(repr=False)
    tls: Tls = field(default_factory=Tls)
    allows_plain_text: bool = False
    opaque_token_life_s: float = OPAQUE_TOKEN_LIFE_S
    login_path: str = ""
    metrics_port: int = 0

    @property
    def may_send_secrets(self) -> bool:
        """Return False if a password or token would cross the network unencrypted, and the user did not allow it."""
        return self.address.is_encrypted or self.address.may_be_local or self.allows_plain_text
