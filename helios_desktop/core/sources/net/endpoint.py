"""Connection settings for a single server, and the password prompt interface."""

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
"""Prompt callback that returns the password, or None if the user declines. Cancelling it dismisses the prompt."""


@dataclass(frozen=True)
class Endpoint:
    """Address, credentials and TLS settings for connecting to one server.

    Attributes:
        address: The server.
        credentials: The login or token, which can be anonymous.
        tls: The certificates and verification settings.
        allows_plain_text: Whether secrets may be sent unencrypted to another machine.
        opaque_token_life_s: The assumed lifetime of tokens without a readable expiry time.
        login_path: A URL path to try before the known login paths, or "".
        metrics_port: The server's metrics port, or 0 to try the usual ports.
        allows_recorder: Whether the server may be a recorder, which reports on a whole cluster.
        needs_cluster_name: Whether to refuse the bare address of a recorder that has several clusters.
    """

    address: Address
    credentials: Credentials = field(repr=False)
    tls: Tls = field(default_factory=Tls)
    allows_plain_text: bool = False
    opaque_token_life_s: float = OPAQUE_TOKEN_LIFE_S
    login_path: str = ""
    metrics_port: int = 0
    allows_recorder: bool = True
    needs_cluster_name: bool = False

    @property
    def may_send_secrets(self) -> bool:
        """Whether sending secrets to this server is allowed, as far as is known before a DNS lookup.

        Secrets require TLS, a loopback address, or the user's permission to use plaintext. Every host name passes this
        check, because it could resolve to a loopback address. `HttpClient` checks the resolved address when it
        connects.
        """
        return self.address.is_encrypted or self.address.may_be_local or self.allows_plain_text
