"""Cross-field and security validation of the gateway configuration."""

import ipaddress
from collections.abc import Callable, Iterator
from pathlib import Path
from urllib.parse import urlsplit

from helios_desktop.core.config.toml_file import UNTRUSTED_ADVICE
from helios_desktop.service.config.loader import ConfigError, LoadedConfig
from helios_desktop.service.config.schema import Config, KeyPath
from helios_gateway.accounts.account_database import may_exist
from helios_gateway.admission.addresses import ANY_ADDRESS, MAX_PORT, is_loopback
from helios_system.root_safety import UntrustedError, check_trusted

_Problem = tuple[KeyPath, str]


def check_config(loaded: LoadedConfig) -> None:
    """Validate the configuration, raising `ConfigError` for the first invalid or inconsistent value."""
    for path, message in _problems(loaded):
        raise loaded.error(path, message)


def check_exposure(loaded: LoadedConfig, accounts: Path, *, has_accounts: bool) -> None:
    """Raise `ConfigError` if serving with this configuration would be insecure.

    For example, the account file must not be writable by other users. A gateway that is reachable from the network
    needs its own accounts, since the demo passwords are public. Such a gateway also needs either TLS or a reverse
    proxy.

    Args:
        loaded: The configuration to check.
        accounts: The account file that the gateway uses.
        has_accounts: Whether the file has an enabled account.
    """
    try:
        check_trusted(accounts)
    except UntrustedError as error:
        raise ConfigError(f"cannot use the accounts in {accounts}: {error}. {UNTRUSTED_ADVICE}") from None

    server = loaded.config.server
    add_account = f"`helios-gateway user add NAME --role admin --accounts {accounts}`"
    if loaded.config.cluster.sources and not has_accounts:
        raise loaded.error(
            ("cluster", "sources"),
            f"a recorder does not accept the demo accounts: add one with {add_account}",
        )

    is_local = is_loopback(server.host)
    if is_local and not server.behind_proxy:
        return

    path = ("server", "behind_proxy") if is_local else ("server", "host")
    where = "behind a proxy" if is_local else f"on {server.host or 'every address'}"
    if not has_accounts:
        raise loaded.error(
            path,
            f"refusing to serve {where}: the demo passwords are public. Add an account ({add_account}), or use a "
            "loopback address, such as --host 127.0.0.1",
        )

    if server.behind_proxy:
        return
    if not loaded.config.tls.certificate:
        raise loaded.error(
            path,
            f"refusing to serve {where} without TLS: set certificate and key under [tls], "
            "or behind_proxy = true under [server] if a reverse proxy terminates TLS",
        )
    if server.host in ANY_ADDRESS and not server.allowed_hosts:
        raise loaded.error(
            path,
            f"no client could connect {where}: add the server's host names to allowed_hosts under [server]",
        )


def _problems(loaded: LoadedConfig) -> Iterator[_Problem]:
    config = loaded.config
    yield from _server_problems(loaded)
    yield from _node_problems(loaded)
    yield from _token_and_limit_problems(config)
    yield from _tls_problems(config)
    file = config.accounts.file
    if file and not may_exist(Path(file)):
        hint = f"create it with `helios-gateway user add NAME --accounts {file}`"
        yield ("accounts", "file"), f"accounts.file: {file} does not exist: {hint}"


def _server_problems(loaded: LoadedConfig) -> Iterator[_Problem]:
    config = loaded.config
    server = config.server
    allowed_origins = tuple(origin.rstrip("/") for origin in server.allowed_origins)
    yield from _site_problems(
        name="allowed_origins", entries=allowed_origins, normalize=_as_origin, noun="origin", loaded=loaded
    )
    yield from _site_problems(
        name="allowed_hosts", entries=server.allowed_hosts, normalize=_as_host, noun="host name", loaded=loaded
    )
    nodes = config.cluster.nodes
    if server.node == "all" and server.port + nodes - 1 > MAX_PORT:
        option = loaded.name(("server", "port"), "--port")
        message = f"{nodes} nodes need ports above {MAX_PORT}: choose a {option} up to {MAX_PORT + 1 - nodes}"
        yield ("server", "port"), message


def _site_problems(
    name: str, entries: tuple[str, ...], normalize: Callable[[str], str], noun: str, loaded: LoadedConfig
) -> Iterator[_Problem]:
    """Yield a problem for each host or origin that is not in canonical form, since it would never match a request.

    Args:
        name: The key in the [server] section, such as "allowed_hosts".
        entries: The hosts or origins listed under that key. Wildcards are reported as unsupported.
        normalize: Returns an entry's canonical form. An empty result or a `ValueError` marks the entry as invalid.
        noun: The term for an entry in error messages, such as "host name".
        loaded: The configuration, used to name the key in error messages.
    """
    key = "server", name
    for entry in entries:
        try:
            normalized = normalize(entry.lower())
        except ValueError:
            normalized = ""
        if "*" in entry:
            yield key, f"{loaded.name(key)} does not support “*”: list each {noun}"
        elif not normalized or entry.lower() != normalized:
            yield key, f"{loaded.name(key)}: “{entry}” is not a valid {noun}{normalized and f': write “{normalized}”'}"


def _as_host(text: str) -> str:
    """Return the host name or address without scheme, port and path."""
    try:
        return str(ipaddress.ip_address(text))
    except ValueError:
        return urlsplit(text if "//" in text else f"//{text}").hostname or ""


def _as_origin(text: str) -> str:
    """Normalize an origin as browsers do: scheme, host and any non-default port (RFC 6454 §6.2)."""
    url = urlsplit(text if "//" in text else f"https://{text}")
    default_port = {"http": ":80", "https": ":443"}.get(url.scheme, "")
    return "null" if text == "null" else url.netloc and f"{url.scheme}://{url.netloc.removesuffix(default_port)}"


def _node_problems(loaded: LoadedConfig) -> Iterator[_Problem]:
    config = loaded.config
    node = config.server.node
    names = [f"node{number}" for number in range(1, config.cluster.nodes + 1)]
    if config.cluster.sources:
        if node == "all":
            yield ("server", "node"), "a real cluster has one port for all nodes: clients choose one with ?node="
    elif node not in {"", "all", *names}:
        option = loaded.name(("server", "node"), "--node")
        yield ("server", "node"), f"no node {node!r}: {option} must be one of {', '.join(names)}, or all"


def _token_and_limit_problems(config: Config) -> Iterator[_Problem]:
    tokens = config.tokens
    if tokens.refresh_life_s < tokens.life_s:
        reason = f"it must be longer than tokens.life_s ({tokens.life_s} s), otherwise tokens could not be refreshed"
        yield ("tokens", "refresh_life_s"), f"tokens.refresh_life_s is {tokens.refresh_life_s}: {reason}"
    limits = config.limits
    if limits.ring_bytes > limits.unsent_bytes:
        reason = "otherwise a client that reconnects could exceed that limit immediately"
        message = f"limits.ring_bytes is {limits.ring_bytes}: it must be at most limits.unsent_bytes"
        yield ("limits", "ring_bytes"), f"{message} ({limits.unsent_bytes}), {reason}"


def _tls_problems(config: Config) -> Iterator[_Problem]:
    tls = config.tls
    if bool(tls.certificate) != bool(tls.key):
        present, missing = ("certificate", "key") if tls.certificate else ("key", "certificate")
        yield ("tls", present), f"tls.{present} requires tls.{missing}"
    for name, path in (("certificate", tls.certificate), ("key", tls.key)):
        if path and not may_exist(Path(path)):
            yield ("tls", name), f"tls.{name}: {path} does not exist"
