"""The addresses of NATS, and the login there."""

from dataclasses import dataclass, field
from urllib.parse import urlsplit

from helios_desktop.core.config.secrets import Secrets


@dataclass(frozen=True)
class NatsConfig:
    """The addresses and the login of NATS, from `find_access`.

    Attributes:
        servers: URLs without a user, such as `nats://10.0.0.1:4222`.
        user: The login name; "" for none.
        password: The password of `user`; "" for none.
        token: The token for a login without a user; "" for none.
    """

    servers: tuple[str, ...]
    user: str = ""
    password: str = field(repr=False, default="")
    token: str = field(repr=False, default="")

    @property
    def replicas(self) -> int:
        """The number of replicas for new buckets: 3 with at least three `servers`, otherwise 1.

        Two replicas would lose their quorum with one failure.
        """
        return 3 if len(self.servers) >= 3 else 1


async def find_access(servers: str, secrets: Secrets) -> NatsConfig:
    """Parse the addresses of NATS, and look up the login.

    Args:
        servers: Addresses separated by commas, such as `nats://user@10.0.0.1:4222` or `tls://host`.
        secrets: The keyring or the credentials of the service. The password of `nats` is used if an address names a
            user, otherwise the token of `nats`.

    Raises:
        ValueError: An address is invalid or contains a password. The text is a message for the user.
    """
    urls = []
    user = ""
    for text in servers.split(","):
        # Not by `urlsplit`, which takes a password with a slash for a port and a path.
        if ":" in text.split("://", 1)[-1].rpartition("@")[0]:
            raise ValueError("the address of NATS contains a password: store it as the credential nats.password")
        try:
            url = urlsplit(text if "://" in text else f"nats://{text}")
            is_valid = url.scheme in {"nats", "tls"} and bool(url.hostname) and url.port != 0
        except ValueError:
            is_valid = False
        if not is_valid:
            raise ValueError(f"{text} is not an address of NATS, such as nats://10.0.0.1:4222")
        user = user or url.username or ""
        urls.append(f"{url.scheme}://{url.netloc.rpartition('@')[2]}")
    password = await secrets.get("nats", "password") if user else None
    token = None if user else await secrets.get("nats", "token")
    return NatsConfig(tuple(urls), user, password or "", token or "")
