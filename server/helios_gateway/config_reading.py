"""Reads and checks the configuration, and prints an example.

The command line overrides environment variables, which override the file. Every error is one message that names the
line, the variable or the option.
"""

import dataclasses
import difflib
import inspect
import ipaddress
import json
import re
import textwrap
import tomllib
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cache
from itertools import groupby
from pathlib import Path
from typing import Annotated, Any, Final, Literal, get_args, get_origin, get_type_hints
from urllib.parse import urlsplit

import msgspec

from helios_desktop.core.system.root import UntrustedError, check_trusted
from helios_gateway.accounts.account_database import may_exist
from helios_gateway.admission.rates import MAX_PORT, is_loopback
from helios_gateway.config import PATH_KEYS, Config, KeyPath
from helios_gateway.demo.simulation.simulation import MAX_NODES

_DOCSTRING_ENTRY: Final = re.compile(r"^(?P<names>\w+(?:, \w+)*): +(?P<text>\S.*(?:\n {2,}\S.*)*)", re.MULTILINE)
_NOT_AS_ROOT: Final = "run the gateway as that user, or move the file to a folder that only root can change"
PREFIX: Final = "HELIOS_GATEWAY_"
_KUBERNETES_VARIABLE: Final = re.compile(r"(PORT(_\d.*)?|SERVICE_.*)\Z")
"""Variables that Kubernetes sets in each container if there is a service called "helios-gateway"."""
_TOML_ERROR: Final = re.compile(r"(?P<reason>.*) \(at line (?P<line>\d+), column \d+\)\Z", re.DOTALL)
_ERROR_PATH: Final = re.compile(r" - at `\$[^`]*`\Z")
ANY_ADDRESS: Final = frozenset({"", "0.0.0.0", "::"})  # noqa: S104 - only compared
_RENAMED_KEYS: Final[dict[KeyPath, str]] = {("cluster", "calm"): "no_faults"}
"""Old names, which are still accepted."""
_Problem = tuple[KeyPath, str]
_COMMENT_WIDTH: Final = 100
_EXAMPLE_HEADER: Final = """\
# Configuration of helios-gateway. The values below are the defaults.
# Environment variables such as {variable} override the file, and command line options override both.
# Check changes with `helios-gateway --config FILE --check-config`. A running gateway reloads the file on SIGHUP.
"""


@dataclass(frozen=True, slots=True)
class ConfigKey:
    """One key of a section.

    kind:        its type, without the description
    is_computed: whether its default depends on the system
    """

    section: str
    name: str
    kind: Any
    default: Any
    description: str
    is_computed: bool

    @property
    def path(self) -> KeyPath:
        """Section and name."""
        return self.section, self.name


@cache
def sections() -> dict[str, dict[str, ConfigKey]]:
    """Return all keys by section and name."""
    defaults = Config()
    return {
        section: {key.name: key for key in _keys(section, type(getattr(defaults, section)))}
        for section in Config.__struct_fields__
    }


def section_description(section: str) -> str:
    """Return a one-line description of the section."""
    if section == "limits":
        return "Periods (in seconds) and limits; each must be above 0."
    return (type(getattr(Config(), section)).__doc__ or "").partition("\n")[0]


def changed_keys(before: Config, after: Config) -> list[KeyPath]:
    """Return the keys whose values differ."""
    return [
        key.path
        for keys in sections().values()
        for key in keys.values()
        if value_of(before, key.path) != value_of(after, key.path)
    ]


def value_of(config: Config, path: KeyPath) -> Any:
    """Return the value of a key."""
    return getattr(getattr(config, path[0]), path[1])


def _keys(section: str, section_type: type) -> Iterator[ConfigKey]:
    hints = get_type_hints(section_type, include_extras=True)
    defaults = section_type()
    descriptions, computed = _docstring_entries(section_type), _computed_fields(section_type)
    for name in hints:
        key_type, description = _split_annotation(hints[name])
        yield ConfigKey(
            section, name, key_type, getattr(defaults, name), description or descriptions[name], name in computed
        )


def _computed_fields(section_type: type) -> frozenset[str]:
    fields = dataclasses.fields(section_type) if dataclasses.is_dataclass(section_type) else ()
    return frozenset(field.name for field in fields if field.default_factory is not dataclasses.MISSING)


def _split_annotation(hint: Any) -> tuple[Any, str]:
    if get_origin(hint) is not Annotated:
        return hint, ""
    key_type, *annotations = get_args(hint)
    return key_type, next((meta.description or "" for meta in annotations if isinstance(meta, msgspec.Meta)), "")


def _docstring_entries(section_type: type) -> dict[str, str]:
    """Return the description of each key from a type's docstring. An entry can describe several keys."""
    return {
        name: " ".join(entry["text"].split())
        for entry in _DOCSTRING_ENTRY.finditer(inspect.getdoc(section_type) or "")
        for name in entry["names"].split(", ")
    }


class ConfigError(Exception):
    """The configuration is invalid. The text is a message for the user."""


@dataclass(frozen=True, slots=True)
class ConfigArgument:
    """A value from the command line, and the name of its option."""

    name: str
    value: Any


@dataclass(slots=True)
class ConfigOrigins:
    """Where the value of each key comes from, for error messages."""

    file: Path | None = None
    text: str = field(default="", repr=False)
    names: dict[KeyPath, str] = field(default_factory=dict)

    def name(self, path: KeyPath, option: str = "") -> str:
        """Return the name under which the user set the key.

        If it was not set, return `option`, unless there is a file.
        """
        return self.names.get(path) or (option if option and self.file is None else f"[{path[0]}] {path[1]}")

    def error(self, path: KeyPath, message: str) -> ConfigError:
        """Return an error that begins with the place where the key is set."""
        return ConfigError(f"{self.place(path)}{message}")

    def place(self, path: KeyPath) -> str:
        """Return the file and line of a key. Return "" for an option or a variable, because its name is enough."""
        if self.file is None or not self.names.get(path, "[").startswith("["):
            return ""
        return f"{self.file}, line {_line_of(self.text, *path)}: "


@dataclass(frozen=True, slots=True)
class LoadedConfig:
    """The configuration, and where its values come from."""

    config: Config
    origins: ConfigOrigins = field(repr=False)


def read_config(
    file: Path | None, environment: Mapping[str, str], arguments: Mapping[KeyPath, ConfigArgument]
) -> LoadedConfig:
    """Read the configuration. Raises `ConfigError`. `check_config` checks whether the values fit together."""
    origins = ConfigOrigins(file)
    tables: dict[str, dict[str, Any]] = {section: {} for section in sections()}
    if file is not None:
        _read_file(file, tables, origins)
    _read_environment(environment, tables, origins)
    for path, argument in arguments.items():
        tables[path[0]][path[1]] = argument.value
        origins.names[path] = argument.name
    return LoadedConfig(msgspec.convert(tables, Config), origins)


def _read_file(file: Path, tables: dict[str, dict[str, Any]], origins: ConfigOrigins) -> None:
    try:
        check_trusted(file)
        origins.text = file.read_text("utf-8")
    except UnicodeDecodeError:
        raise ConfigError(f"{file} is not valid UTF-8: save it with that encoding") from None
    except UntrustedError as error:
        raise ConfigError(f"cannot use {file}: {error}: {_NOT_AS_ROOT}") from None
    except OSError as error:
        raise ConfigError(f"cannot read {file}: {error.strerror or error}") from None
    try:
        root = tomllib.loads(origins.text)
    except tomllib.TOMLDecodeError as error:
        match = _TOML_ERROR.match(str(error))
        location = f"line {match['line']}: {match['reason']}" if match is not None else f"at its end: {error}"
        raise ConfigError(f"{file}, {location}") from None
    for section, table in root.items():
        if section not in tables:
            raise origins.error((section, ""), _unknown_at_root(section, table))
        if not isinstance(table, dict):
            raise origins.error((section, ""), f"“{section}” must be a table: write [{section}] on its own line")
        for name, value in table.items():
            key = _key(section, name, origins)
            tables[section][name] = _from_file(key, value, file, origins)
            origins.names[key.path] = f"[{section}] {name}"


def _unknown_at_root(name: str, value: Any) -> str:
    if not isinstance(value, dict):
        return _unknown_key(name, _closest_key("", name))
    match = _closest(name, sections())
    return _unknown_key(f"[{name}]", f"[{match}]" if match else "")


def _key(section: str, name: str, origins: ConfigOrigins) -> ConfigKey:
    key = sections()[section].get(_RENAMED_KEYS.get((section, name), name))
    if key is not None:
        return key
    raise origins.error((section, name), _unknown_key(f"{section}.{name}", _closest_key(section, name)))


def _closest_key(section: str, name: str) -> str:
    """Return the key that was probably meant.

    Prefer the same name in another section, then a similar name in this section, then a similar name anywhere.
    """
    sections_with_name = [known for known, keys in sections().items() if name in keys]
    if sections_with_name:
        return f"{sections_with_name[0]}.{name}"
    match = _closest(name, sections().get(section, {}))
    if match:
        return f"{section}.{match}"
    match = _closest(name, [name for keys in sections().values() for name in keys])
    return _closest_key("", match) if match else ""


def _from_file(key: ConfigKey, value: Any, file: Path, origins: ConfigOrigins) -> Any:
    try:
        converted = msgspec.convert(value, key.kind)
    except msgspec.ValidationError as error:
        raise origins.error(key.path, f"{key.section}.{key.name}: {_validation_error(error, key)}") from None
    return _resolve_path(file, converted) if key.path in PATH_KEYS else converted


def _resolve_path(file: Path, path: str) -> str:
    return str(file.parent / path) if path else ""


def _read_environment(
    environment: Mapping[str, str], tables: dict[str, dict[str, Any]], origins: ConfigOrigins
) -> None:
    keys = {variable_name(key.path): key for keys in sections().values() for key in keys.values()}
    old_names = {
        variable_name((section, old)): variable_name((section, new)) for (section, old), new in _RENAMED_KEYS.items()
    }
    for name, text in environment.items():
        if not name.startswith(PREFIX) or _KUBERNETES_VARIABLE.match(name.removeprefix(PREFIX)):
            continue
        key = keys.get(old_names.get(name, name))
        if key is None:
            raise ConfigError(_unknown_key(f"the variable {name}", _closest(name, keys)))
        try:
            value = msgspec.convert(
                _split_list(text) if get_origin(key.kind) is tuple else text, key.kind, strict=False
            )
        except msgspec.ValidationError as error:
            raise ConfigError(f"{name}: {_validation_error(error, key)}") from None
        tables[key.section][key.name] = value
        origins.names[key.path] = name


def variable_name(path: KeyPath) -> str:
    """Return the environment variable that overrides a key."""
    return f"{PREFIX}{path[0].upper()}_{path[1].upper()}"


def _split_list(text: str) -> list[str]:
    return [part.strip() for part in text.split(",") if part.strip()]


def _validation_error(error: msgspec.ValidationError, key: ConfigKey) -> str:
    message = _ERROR_PATH.sub("", str(error))
    choices = get_args(key.kind) if get_origin(key.kind) is Literal else ()
    hint = f": choose {', '.join(choices[:-1])} or {choices[-1]}" if choices else ""
    return f"{message[:1].lower()}{message[1:]}{hint}"


def _closest(name: str, known: Iterable[str]) -> str:
    return next(iter(difflib.get_close_matches(name, list(known), 1)), "")


def _unknown_key(name: str, suggestion: str) -> str:
    if suggestion:
        return f"{name} is unknown; did you mean {suggestion}?"
    return f"{name} is unknown; `helios-gateway --print-config` lists all keys"


def _line_of(text: str, section: str, name: str) -> int:
    """Return the line of a key. If it is not found, return the line of its section, or 1."""
    header = re.compile(rf"""\s*\[\s*["']?{re.escape(section)}["']?\s*\]""")
    dotted = re.compile(rf"""\s*["']?{re.escape(section)}["']?\s*(\.\s*["']?{re.escape(name)}["']?\s*)?=""")
    assigned = re.compile(rf"""\s*["']?{re.escape(name)}["']?\s*=""")
    found, is_inside, is_first = 1, False, True
    for number, line in enumerate(text.splitlines(), 1):
        if line.lstrip().startswith("["):
            is_inside, is_first = header.match(line) is not None, False
            found = number if is_inside else found
        elif (is_inside and name and assigned.match(line)) or (is_first and dotted.match(line)):
            return number
    return found


def check_config(loaded: LoadedConfig) -> None:
    """Raise `ConfigError` for the first value that is invalid or does not fit the others."""
    for path, message in _problems(loaded.config, loaded.origins):
        raise loaded.origins.error(path, message)


def check_exposure(loaded: LoadedConfig, accounts: Path, *, has_accounts: bool) -> None:
    """Raise `ConfigError` if others could log in with the demo passwords, add accounts, or read the traffic.

    `accounts` is the account file that the gateway uses.
    """
    try:
        check_trusted(accounts)
    except UntrustedError as error:
        raise ConfigError(f"cannot use the accounts in {accounts}: {error}: {_NOT_AS_ROOT}") from None
    server = loaded.config.server
    add_account = f"`helios-gateway user add NAME --role admin --accounts {accounts}`"
    if loaded.config.cluster.sources and not has_accounts:
        raise loaded.origins.error(
            ("cluster", "sources"),
            f"a real cluster is only served to accounts of your own: add one with {add_account}",
        )
    is_local = is_loopback(server.host)
    if is_local and not server.behind_proxy:
        return
    path = ("server", "behind_proxy") if is_local else ("server", "host")
    where = "behind a proxy" if is_local else f"on {server.host or 'every address'}"
    if not has_accounts:
        raise loaded.origins.error(
            path,
            f"refusing to serve {where}: the demo passwords are public. Add an account ({add_account}), or use a "
            "loopback address, such as --host 127.0.0.1",
        )
    if is_local or server.behind_proxy:
        return
    if not loaded.config.tls.certificate:
        raise loaded.origins.error(
            path,
            f"refusing to serve {where} without TLS: set certificate and key under [tls], "
            "or behind_proxy = true under [server] if a reverse proxy terminates TLS",
        )
    if server.host in ANY_ADDRESS and not server.allowed_hosts:
        raise loaded.origins.error(
            path,
            f"no client could connect {where}: add the gateway's host names to allowed_hosts under [server]",
        )


def _problems(config: Config, origins: ConfigOrigins) -> Iterator[_Problem]:
    yield from _server_problems(config, origins)
    yield from _cluster_problems(config, origins)
    yield from _token_and_limit_problems(config)
    yield from _ring_problems(config)
    yield from _tls_problems(config)
    file = config.accounts.file
    if file and not may_exist(Path(file)):
        hint = f"create it with `helios-gateway user add NAME --accounts {file}`"
        yield ("accounts", "file"), f"accounts.file: {file} does not exist: {hint}"


def _server_problems(config: Config, origins: ConfigOrigins) -> Iterator[_Problem]:
    server = config.server
    if not 0 <= server.port <= MAX_PORT:
        yield ("server", "port"), f"invalid port number {server.port}: choose 0 to {MAX_PORT}"
    if not 0 < server.drain_s <= 3600:
        yield ("server", "drain_s"), f"server.drain_s is {server.drain_s:g}: it must be above 0 and at most 3600"
    allowed_origins = tuple(origin.rstrip("/") for origin in server.allowed_origins)
    yield from _site_problems("allowed_origins", allowed_origins, _as_origin, "origin", origins)
    yield from _site_problems("allowed_hosts", server.allowed_hosts, _as_host, "host name", origins)
    nodes = config.cluster.nodes
    if server.node == "all" and server.port + nodes - 1 > MAX_PORT:
        option = origins.name(("server", "port"), "--port")
        message = f"{nodes} nodes need ports above {MAX_PORT}: choose a {option} up to {MAX_PORT + 1 - nodes}"
        yield ("server", "port"), message


def _site_problems(
    name: str, entries: tuple[str, ...], normalize: Callable[[str], str], unit: str, origins: ConfigOrigins
) -> Iterator[_Problem]:
    """Yield entries that would never match a request, because browsers and clients write them differently."""
    key = "server", name
    for entry in entries:
        try:
            normalized = normalize(entry.lower())
        except ValueError:
            normalized = ""
        if "*" in entry:
            yield key, f"{origins.name(key)} does not support “*”: list each {unit}"
        elif not normalized or entry.lower() != normalized:
            yield key, f"{origins.name(key)}: “{entry}” is not a valid {unit}{normalized and f': write “{normalized}”'}"


def _as_host(text: str) -> str:
    """Return the host name or address without scheme, port and path."""
    try:
        return str(ipaddress.ip_address(text))
    except ValueError:
        return urlsplit(text if "//" in text else f"//{text}").hostname or ""


def _as_origin(text: str) -> str:
    """Return the origin as browsers write it: scheme, host, and the port unless it is the default (RFC 6454 §6.2)."""
    url = urlsplit(text if "//" in text else f"https://{text}")
    default_port = {"http": ":80", "https": ":443"}.get(url.scheme, "")
    return "null" if text == "null" else url.netloc and f"{url.scheme}://{url.netloc.removesuffix(default_port)}"


def _cluster_problems(config: Config, origins: ConfigOrigins) -> Iterator[_Problem]:
    nodes, speed, node = config.cluster.nodes, config.cluster.speed, config.server.node
    if not 1 <= nodes <= MAX_NODES:
        yield ("cluster", "nodes"), f"invalid number of nodes {nodes}: choose 1 to {MAX_NODES}"
    names = [f"node{number}" for number in range(1, nodes + 1)]
    if config.cluster.sources:
        if node == "all":
            yield ("server", "node"), "a real cluster has one port for all nodes: clients choose one with ?node="
    elif node not in {"", "all", *names}:
        option = origins.name(("server", "node"), "--node")
        yield ("server", "node"), f"no node {node!r}: {option} must be one of {', '.join(names)}, or all"
    if not 1.0 <= speed <= 50.0:
        yield ("cluster", "speed"), f"invalid speed {speed:g}: choose 1 to 50"


def _token_and_limit_problems(config: Config) -> Iterator[_Problem]:
    for section in ("tokens", "limits"):
        for key in sections()[section].values():
            value = value_of(config, key.path)
            if isinstance(value, int | float) and not 0 < value < float("inf"):
                yield key.path, f"{section}.{key.name} is {value:g}: it must be above 0 and finite"
    tokens = config.tokens
    if tokens.refresh_life_s < tokens.life_s:
        reason = f"it must be longer than tokens.life_s ({tokens.life_s} s), otherwise tokens could not be refreshed"
        yield ("tokens", "refresh_life_s"), f"tokens.refresh_life_s is {tokens.refresh_life_s}: {reason}"


def _ring_problems(config: Config) -> Iterator[_Problem]:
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


def example_config() -> str:
    """Return a configuration file in TOML with all defaults."""
    first = next(iter(next(iter(sections().values())).values()))
    parts = [_EXAMPLE_HEADER.format(variable=variable_name(first.path))]
    for section, keys in sections().items():
        entries = [
            _toml_entry(description, list(group))
            for description, group in groupby(keys.values(), lambda key: key.description)
        ]
        head = f"{_comment(section_description(section))}[{section}]\n"
        parts.append(head + "\n".join(entries))
    return "\n".join(parts)


def _toml_entry(description: str, keys: list[ConfigKey]) -> str:
    return _comment(description) + "".join(_toml_line(key) for key in keys)


def _toml_line(key: ConfigKey) -> str:
    # TOML has no null, and a computed default may be wrong on another machine.
    prefix = "# " if key.default is None or key.is_computed else ""
    return f"{prefix}{key.name} = {_toml(1 if key.default is None else key.default)}\n"


def _comment(text: str) -> str:
    return "".join(f"# {line}\n" for line in textwrap.wrap(text, _COMMENT_WIDTH, break_on_hyphens=False))


def _toml(value: Any) -> str:
    # TOML and JSON have the same syntax for strings, booleans, numbers and lists of strings.
    return json.dumps(value)
