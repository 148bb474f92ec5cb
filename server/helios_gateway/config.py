"""The configuration and its defaults. `config_reading` reads it from a file, the environment and the command line."""

from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta, Struct

from helios_gateway.accounts.auth import TokenLifetimes
from helios_gateway.admission.limits import Limits
from helios_gateway.demo.simulation.simulation import MAX_NODES

LogLevel = Literal["debug", "info", "warning", "error"]
LogFormat = Literal["text", "json"]
KeyPath = tuple[str, str]
"""Section and key."""


class ServerSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Address, port, and who can connect."""

    host: Annotated[
        str, Meta(description="address to listen on; any address other than loopback requires accounts and TLS")
    ] = "127.0.0.1"
    port: Annotated[int, Meta(description="first port, 0 to 65535; 0 selects a free one")] = 8080
    node: Annotated[
        str,
        Meta(
            description="node whose data clients get that ask for none; by default node1, or the leader of a real "
            "cluster. all: one port per node of the simulated cluster, with consecutive numbers"
        ),
    ] = ""
    behind_proxy: Annotated[
        bool,
        Meta(
            description="a reverse proxy terminates TLS and sets X-Forwarded-For; requires accounts. "
            "If false, requests that came through a proxy are rejected"
        ),
    ] = False
    allowed_origins: Annotated[
        tuple[str, ...], Meta(description="origins whose pages can send requests, in addition to loopback")
    ] = ()
    allowed_hosts: Annotated[
        tuple[str, ...], Meta(description="host names of the gateway, in addition to localhost")
    ] = ()
    drain_s: Annotated[
        float, Meta(description="how long clients can take to disconnect when the gateway stops, in seconds")
    ] = 5.0


class ClusterSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """What is served: real clusters, or a simulated one."""

    sources: Annotated[
        tuple[str, ...],
        Meta(description="real clusters: addresses such as etcd://10.0.0.1:2379, or names of saved clusters"),
    ] = ()
    nats: Annotated[
        str,
        Meta(
            description="address of NATS JetStream, such as nats://10.0.0.1:4222, to share what is observed of real "
            "clusters with other gateways"
        ),
    ] = ""
    nodes: Annotated[int, Meta(description=f"number of nodes of the simulated cluster, 1 to {MAX_NODES}")] = 3
    seed: Annotated[
        int | None,
        Meta(description="random seed, for a reproducible cluster; by default a different one at each start"),
    ] = None
    speed: Annotated[float, Meta(description="simulated seconds per second, 1 to 50")] = 1.0
    no_faults: Annotated[bool, Meta(description="do not inject random faults")] = False


class AccountSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Accounts that can log in."""

    file: Annotated[
        str, Meta(description="account file of `helios-gateway user`; if empty, the one in the user's data directory")
    ] = ""


class AccessSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Permissions of the roles."""

    readonly_may_watch: Annotated[
        bool, Meta(description="also allow the roles user and readonly to open the WebSocket and read /admin")
    ] = False


class TlsSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The certificate.

    Changed files are loaded automatically. If both keys are empty, the gateway serves unencrypted HTTP.
    """

    certificate: Annotated[
        str, Meta(description="PEM file with the certificate, followed by its intermediate certificates")
    ] = ""
    key: Annotated[str, Meta(description="PEM file with the unencrypted private key, readable only by its owner")] = ""


class LogSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The log on standard error."""

    level: Annotated[LogLevel, Meta(description="debug, info (one line per request), warning or error")] = "warning"
    format: Annotated[LogFormat, Meta(description="text, or json for one object per line")] = "text"


class WebSocketSettings(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Options of the WebSocket."""

    deflate: Annotated[
        bool, Meta(description="compress messages (permessage-deflate, RFC 7692) for clients that support it")
    ] = False


class Config(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The whole configuration. By default, it serves the demo on loopback."""

    server: ServerSettings = ServerSettings()
    cluster: ClusterSettings = ClusterSettings()
    accounts: AccountSettings = AccountSettings()
    access: AccessSettings = AccessSettings()
    tokens: TokenLifetimes = msgspec.field(default_factory=TokenLifetimes)
    limits: Limits = msgspec.field(default_factory=Limits)
    tls: TlsSettings = TlsSettings()
    log: LogSettings = LogSettings()
    websocket: WebSocketSettings = WebSocketSettings()


PATH_KEYS: Final[frozenset[KeyPath]] = frozenset({("accounts", "file"), ("tls", "certificate"), ("tls", "key")})
"""Keys that contain a path. In a configuration file, relative paths start at its directory."""

RELOADABLE_KEYS: Final[frozenset[KeyPath]] = frozenset(
    {
        ("server", "allowed_origins"),
        ("server", "allowed_hosts"),
        ("server", "drain_s"),
        ("access", "readonly_may_watch"),
        ("tls", "certificate"),
        ("tls", "key"),
        ("log", "level"),
        ("log", "format"),
    }
)
"""Keys that take effect on SIGHUP. All others need a restart."""
