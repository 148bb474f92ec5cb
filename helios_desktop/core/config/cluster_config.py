"""How to connect to a cluster: addresses, credentials and trusted certificates; and how much of it to record."""

import math
import os
import ssl
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final, Protocol

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings import RecordingSettings
from helios_desktop.core.journal.retention import DAY_S, GIB, RetentionLimits
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.sources.address import Address, AddressError
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.credentials import OPAQUE_TOKEN_LIFE_S, Credentials
from helios_desktop.core.sources.registry import SOURCES
from helios_desktop.core.sources.source import Ask, Endpoint

_UNLIMITED_BYTES: Final = 2**62


@dataclass(frozen=True)
class CertificateFiles:
    """PEM files for TLS, "" for none.

    ca_file:   certificates to trust instead of the system's
    cert_file: the client certificate; key_file: its private key
    """

    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""


@dataclass(frozen=True)
class ClusterConfig:
    """How to connect to one cluster.

    name:                what the user sees: the name of the saved cluster, host:port of a URL, or "Demo"
    environment:         its label (PROD, STAGE, DEV, DEMO), "" for none
    colour:              of the label, `#rrggbb`, "" for the default
    addresses:           one gateway per node; empty only for a recording
    follows_members:     open one session per member with `?node=`, also for members that are added later. Only the
                         simulated gateway supports that
    first_members:       the members to start with if `follows_members`
    opaque_token_life_s: the assumed lifetime of tokens that do not contain one
    login_path:          tried first; "" for the usual order
    saved_id:            the ID of the saved cluster, "" for none
    tls:                 None for the system's certificates
    certificates:        the files that `tls` is from
    tls_server_name:     the name in the certificates, "" for the host of each address
    metrics_port:        where the members have their metrics, 0 to try the usual ports
    ask:                 asks the user for what SSH needs; None if there is no user
    """

    name: str
    addresses: tuple[Address, ...]
    credentials: Credentials = field(repr=False)
    environment: str = ""
    colour: str = ""
    topics: frozenset[Topic] = ALL_TOPICS
    tls: ssl.SSLContext | None = None
    certificates: CertificateFiles = CertificateFiles()
    tls_server_name: str = ""
    allows_plain_text: bool = False
    opaque_token_life_s: float = OPAQUE_TOKEN_LIFE_S
    follows_members: bool = False
    first_members: tuple[str, ...] = ()
    login_path: str = ""
    saved_id: str = ""
    metrics_port: int = 0
    ask: Ask | None = field(default=None, compare=False)

    @property
    def address(self) -> Address:
        """Return the first address."""
        return self.addresses[0]

    def endpoint(self, address: Address) -> Endpoint:
        """Return how to connect to one server of this cluster."""
        return Endpoint(
            address,
            self.credentials,
            self.tls,
            self.tls_server_name,
            self.allows_plain_text,
            self.opaque_token_life_s,
            self.login_path,
            self.metrics_port,
            self.ask,
        )

    @property
    def lacks_login(self) -> bool:
        """Return whether the user must sign in before it makes sense to connect."""
        return needs_login(self.addresses) and not (self.credentials.password or self.credentials.token)


class TrustError(ValueError):
    """The CA file cannot be used. The message is a sentence for the user."""


async def load_credentials(saved_cluster: SavedCluster, secrets: Secrets) -> Credentials | None:
    """Load the saved credentials of a cluster; None if none are saved, although they are needed."""
    token = await secrets.get(saved_cluster.id, "token")
    password = await secrets.get(saved_cluster.id, "password") if saved_cluster.username else None
    if password is None and token is None:
        with suppress(AddressError):
            if not (saved_cluster.username or needs_login(parse_addresses("\n".join(saved_cluster.addresses)))):
                return Credentials()
        return None
    # Without the password the user cannot log in, so only the token is used.
    return Credentials(saved_cluster.username if password is not None else "", password or "", token or "")


def needs_login(addresses: Sequence[Address]) -> bool:
    """Return whether these servers respond only to users who are signed in."""
    return any(SOURCES[address.source].needs_login for address in addresses)


def with_tls(addresses: Iterable[Address], certificates: CertificateFiles) -> tuple[Address, ...]:
    """Return the addresses, with TLS if there are certificates. Addresses of Helios gateways keep their scheme."""
    has_files = certificates != CertificateFiles()
    return tuple(
        replace(one, scheme="https") if has_files and one.source and one.scheme == "http" else one for one in addresses
    )


def make_tls_context(addresses: Iterable[Address], certificates: CertificateFiles) -> ssl.SSLContext | None:
    """Return a TLS context that trusts the certificates in the CA file instead of the system's.

    Return None without files, or if no address uses TLS; the files are not read then. Raises `TrustError`.
    """
    if certificates == CertificateFiles() or not any(address.is_encrypted for address in addresses):
        return None
    path = certificates.ca_file
    try:
        context = ssl.create_default_context(cafile=path or None)
        if certificates.cert_file:
            path = certificates.cert_file
            context.load_cert_chain(path, certificates.key_file or None, password=_refuse_password)
    except ssl.SSLError:
        if path == certificates.cert_file:
            sentence = f"{path} and its private key do not match, or are not PEM files. Check both."
            raise TrustError(sentence) from None
        raise TrustError(f"{path} contains no certificates. Choose a PEM file.") from None
    except OSError as error:
        # OpenSSL does not say which of the two files it cannot read.
        path = f"{path}, {certificates.key_file}" if path == certificates.cert_file else path
        reason = error.strerror or os.strerror(error.errno or 0)
    except ValueError:
        reason = "invalid file name"  # the file of saved clusters can contain a null character
    else:
        return context
    raise TrustError(f"Cannot read {path}: {reason}. Check name and permissions.")


def _refuse_password() -> str:
    """Prevent OpenSSL from asking for the password of a key at the terminal."""
    return ""


def retention_limits(settings: RecordingSettings, *, is_valid: bool) -> RetentionLimits:
    """Return the retention limits.

    is_valid: False if the settings file has an error. Then a setting may be missing and have its default, so nothing
              is deleted for its age or size, but the minimum free disk space still holds
    """
    limits = RetentionLimits(
        settings.keep_days * DAY_S, round(settings.largest_gb * GIB), round(settings.free_gb * GIB)
    )
    return limits if is_valid else replace(limits, age_s=math.inf, size_bytes=_UNLIMITED_BYTES)


class DemoAccess(Protocol):
    """The demo gateway that this program started: its base URL, and a login that other clients can use too."""

    url: str
    username: str
    password: str

    async def fault(self, fault: Mapping[str, object]) -> str | None:
        """Inject a fault, such as `{"fault": "stop", "node": "node3"}`. Return an error message, None on success."""
