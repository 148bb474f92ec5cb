"""Parse NATS server addresses and look up their credentials."""

from dataclasses import dataclass, field
from urllib.parse import urlsplit

from helios_desktop.core.config.secrets import Secrets


@dataclass(frozen=True)
class NatsConfig:
    """NATS server addresses and credentials, as returned by `resolve_nats_config`.

    Attributes:
        servers: URLs without a user, such as `nats://10.0.0.1:4222`.
        user: The username, or "".
        password: The password for `user`, or "".
        token: The token used if there is no username, or "".
    """

    servers: tuple[str, ...]
    user: str = ""
    password: str = field(repr=False, default="")
    token: str = field(repr=False, default="")

    @property
    def replicas(self) -> int:
        """The number of replicas for new buckets: 3 with at least three `servers`, otherwise 1.

        Two replicas are never used, because the bucket would lose quorum as soon as either server failed.
        """
        return 3 if len(self.servers) >= 3 else 1


async def resolve_nats_config(servers: str, secrets: Secrets) -> NatsConfig:
    """Parse NATS server addresses and look up their credentials.

    Args:
        servers: Comma-separated addresses, such as `nats://user@10.0.0.1:4222` or `tls://host`.
        secrets: The keyring or service credentials. Supplies `nats.password` if an address includes a username,
            otherwise `nats.token`.

    Raises:
        ValueError: An address is invalid or contains a password. The message is user-facing.
    """
    urls = []
    user = ""
    for text in map(str.strip, servers.split(",")):
        # Avoid `urlsplit`, which misparses a password containing a slash as a port and path.
        if ":" in text.split("://", 1)[-1].rpartition("@")[0]:
            raise ValueError("the NATS address contains a password: store it as the credential nats.password")
        try:
            url = urlsplit(text if "://" in text else f"nats://{text}")
            is_valid = url.scheme in {"nats", "tls"} and bool(url.hostname) and url.port != 0
        except ValueError:
            is_valid = False
        if not is_valid or len(text.split()) > 1:
            raise ValueError(f"{text} is not a NATS address, such as nats://10.0.0.1:4222")
        user = user or url.username or ""
        urls.append(f"{url.scheme}://{url.netloc.rpartition('@')[2]}")
    password = await secrets.get("nats", "password") if user else None
    token = None if user else await secrets.get("nats", "token")
    return NatsConfig(tuple(urls), user, password or "", token or "")
