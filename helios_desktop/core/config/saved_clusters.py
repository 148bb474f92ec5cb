"""Read and write the saved clusters in `profiles.toml`, which users may also open in an editor.

    [profiles.prod]
    name = "Production"
    addresses = ["https://raft1.example.com:8443", "https://raft2.example.com:8443"]
    username = "ops"

docs/reference/saved-clusters.md lists all keys. The file contains no secrets (see `Secrets`).
"""

import asyncio
import os
import re
import secrets
import unicodedata
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import chain, count
from pathlib import Path
from typing import Annotated, Final
from urllib.parse import unquote

import msgspec
from msgspec import Meta, Struct

from helios_desktop.core.config.cluster_names import cluster_keys
from helios_desktop.core.config.secrets import SecretKind, Secrets
from helios_desktop.core.config.toml_file import (
    EditError,
    FileError,
    TomlSyntaxError,
    config_path,
    file_lock,
    line_of,
    parse,
    read_config_text,
    unknown_key,
    with_changes,
    without_table,
)
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.address import AddressError
from helios_desktop.core.sources.net.credentials import OPAQUE_TOKEN_LIFE_S
from helios_desktop.core.sources.net.failures import detail_of
from helios_desktop.core.sources.net.tls import Tls
from helios_desktop.core.sources.registry import SOURCES, accepts_tokens
from helios_desktop.core.system.atomic_file import write_atomically
from helios_protocol.endpoints import CLUSTER_PREFIX
from helios_protocol.topics import ALL_TOPICS, Topic

FILE: Final = "profiles.toml"
_SECTION: Final = "profiles"
_OBSOLETE_KEYS: Final = frozenset({"group", "jump_host"})
"""Keys of removed features. They stay in the file and are ignored."""
_ERROR_PATH: Final = re.compile(r" - at `\$\.?(?P<key>\w*)[^`]*`\Z")
_UNKNOWN_FIELD: Final = re.compile(r"Object contains unknown field `(?P<key>.*)`\Z", re.DOTALL)

Colour = Annotated[str, Meta(pattern=r"\A(#[0-9A-Fa-f]{6})?\Z")]
"""A colour in `#rrggbb` format, or "" for the default."""
LoginPath = Annotated[str, Meta(pattern=r"\A(/[^\s?#]*)?\Z")]
"""An absolute URL path, or "" if unknown."""
Port = Annotated[int, Meta(ge=0, le=65_535)]
TokenLife = Annotated[float, Meta(gt=0, le=31_536_000)]


class _ClusterEntry(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Schema for a cluster's table in `profiles.toml`. See `SavedCluster` for the fields."""

    name: str
    addresses: tuple[str, ...]
    username: str = ""
    environment: str = ""
    colour: Colour = ""
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    tls_server_name: str = ""
    insecure_skip_tls_verify: bool = False
    metrics_port: Port = 0
    allows_plain_text: bool = False
    topics: frozenset[Topic] = ALL_TOPICS
    opaque_token_life_s: TokenLife = OPAQUE_TOKEN_LIFE_S
    login_path: LoginPath = ""


class SavedCluster(_ClusterEntry, frozen=True, kw_only=True, forbid_unknown_fields=False):
    """A cluster in `profiles.toml`. It contains no secrets.

    Attributes:
        id: The key of the cluster's table and secrets. It never changes, even if the name does.
        name: The display name.
        addresses: One or more server addresses, as entered by the user.
        username: The user to log in as, or "" for none.
        environment: The environment label (PROD, STAGE, DEV), or "" for none.
        colour: The label's colour as `#rrggbb`, or "" for the default.
        ca_file: The certificates to trust, or "" for the system trust store.
        cert_file: The client certificate, or "" for none.
        key_file: The client's private key, or "" if it is in `cert_file`.
        tls_server_name: The name in the servers' certificates, or "" for the host of each address.
        insecure_skip_tls_verify: Whether any certificate is accepted.
        metrics_port: The etcd metrics port, or 0 to try the usual ports.
        allows_plain_text: Whether secrets may be sent over http to another machine.
        topics: The window's subscription toggles. Everything else subscribes to all topics.
        opaque_token_life_s: The assumed lifetime of tokens that carry no expiry time.
        login_path: The URL path of the last successful login, which is tried first. Updated automatically.
    """

    id: str

    @property
    def tls(self) -> Tls:
        """The TLS settings, with absolute paths. The server name is not validated."""
        return Tls(
            ca_file=absolute_path(self.ca_file),
            cert_file=absolute_path(self.cert_file),
            key_file=absolute_path(self.key_file),
            server_name=self.tls_server_name,
            skips_verify=self.insecure_skip_tls_verify,
        )

    @property
    def is_named_by_server(self) -> bool:
        """Whether a recorder may have chosen the whole name, as it did for the copies that 0.10.0 saved."""
        if len(self.addresses) != 1:
            return False
        root, _slash, listed_name = self.addresses[0].rpartition("/")
        return root.endswith(CLUSTER_PREFIX) and detail_of(unquote(listed_name)) == self.name

    @property
    def settings_keys(self) -> tuple[str, ...]:
        """The names under which `settings.toml` may list this cluster. See `cluster_keys`."""
        try:
            return cluster_keys(parse_addresses("\n".join(self.addresses)), self.id)
        except AddressError:
            return (self.id,)

    def answers_to(self, name: str) -> bool:
        """Return whether `name` is this cluster's ID or, ignoring case, its name."""
        return name == self.id or name.casefold() == self.name.casefold()

    @property
    def is_unsupported(self) -> bool:
        """Whether an address is invalid, or this installation cannot connect to any of them."""
        try:
            addresses = parse_addresses("\n".join(self.addresses))
        except AddressError:
            return True
        return all(SOURCES[address.source].why_unsupported() for address in addresses)

    @property
    def needs_secret(self) -> bool:
        """Whether the keyring might contain a secret for this cluster.

        True if the cluster has a username, an address that accepts tokens, or an invalid address. If False, skip the
        keyring lookup, which could show a needless unlock prompt.
        """
        try:
            return bool(self.username) or accepts_tokens(parse_addresses("\n".join(self.addresses)))
        except AddressError:
            return True


def absolute_path(text: str) -> str:
    """Make a user-entered path absolute and expand `~`. Blank input returns "".

    Symbolic links are not resolved, because renewing a certificate can change their target.
    """
    text = text.strip()
    if not text or "\0" in text:
        return text
    # `Path.expanduser` raises an error for an unknown user.
    return str(Path(os.path.expanduser(text)).absolute())  # noqa: PTH111


def slug_of(name: str) -> str:
    """Reduce a name to lowercase ASCII letters, digits and hyphens."""
    ascii_name = unicodedata.normalize("NFKD", name).encode("ascii", "ignore").decode().lower()
    return re.sub(r"[^a-z0-9]+", "-", ascii_name).strip("-") or "profile"


class SavedClusterError(Exception):
    """Saved clusters cannot be read or written. The user-facing message includes the next step."""


class FileEdit(Struct, frozen=True):
    """The full text of `profiles.toml` before and after a change.

    Used by `SavedClusters.restore` to undo the change.
    """

    before: str
    after: str


class SavedClusters:
    """Store for the saved clusters in `profiles.toml`. Each call rereads the file, since users may edit it.

    Each call raises `SavedClusterError` if the file is invalid or cannot be written, leaving the file unchanged.

    Args:
        folder: The folder containing `profiles.toml`. Defaults to the user's configuration folder.
    """

    def __init__(self, folder: Path | None = None) -> None:
        self.path = config_path(FILE, folder)

    def list(self) -> tuple[SavedCluster, ...]:
        """Return all saved clusters in file order."""
        return read_saved_clusters(self._read(), self.path)

    def get(self, name: str) -> SavedCluster | None:
        """Find a saved cluster by exact name, then by case-insensitive name, then by ID.

        Returns None if there is no match. Raises `SavedClusterError` if `profiles.toml` is unreadable or invalid.
        Use `resolve.find_saved_cluster` for user input, which may also be an address.
        """
        saved_clusters = self.list()
        folded = name.casefold()
        by_name = (saved_cluster for saved_cluster in saved_clusters if saved_cluster.name == name)
        by_case = (saved_cluster for saved_cluster in saved_clusters if saved_cluster.name.casefold() == folded)
        by_id = (saved_cluster for saved_cluster in saved_clusters if saved_cluster.id == name)
        return next(by_name, None) or next(by_case, None) or next(by_id, None)

    def by_id(self, saved_id: str) -> SavedCluster | None:
        """Return the cluster with this ID, or None. Raises `SavedClusterError` if the file is unreadable or invalid."""
        return next((saved_cluster for saved_cluster in self.list() if saved_cluster.id == saved_id), None)

    def place_of(self, saved_id: str, key: str) -> str:
        """Return the file and line of a cluster's key, for error messages."""
        return f"{self.path}, line {line_of(self._read(), (_SECTION, saved_id, key))}"

    def unused_name(self, name: str) -> str:
        """Return `name`, with a number such as "(2)" appended if it is a saved cluster's name or ID."""
        saved_clusters = self.list()
        candidates = chain([name], (f"{name} ({number})" for number in count(2)))
        return next(text for text in candidates if not any(other.answers_to(text) for other in saved_clusters))

    def new_id(self, name: str) -> str:
        """Generate an ID from a cluster's name and a random suffix, such as "orders-3fa9c1". Nothing is saved.

        The suffix keeps a new cluster from inheriting the history of a deleted cluster with the same name.
        """
        return f"{slug_of(name)}-{secrets.token_hex(3)}"

    def save(self, saved_cluster: SavedCluster) -> None:
        """Add a cluster to `profiles.toml`, or replace the cluster with the same ID.

        Raises:
            SavedClusterError: The name is taken (ignoring case), a value is invalid, or the file cannot be changed.
        """
        with file_lock(self.path, self._write_error):
            self._save(saved_cluster)

    def remove(self, saved_id: str) -> FileEdit:
        """Remove a saved cluster and the comment above it, but not its secrets. Return an undo record for `restore`.

        An unknown ID changes nothing. Raises `SavedClusterError` if `profiles.toml` is invalid or cannot be written.
        """
        with file_lock(self.path, self._write_error):
            self.list()  # raises an error if the file is invalid
            return self._edit(lambda text: without_table(text, _SECTION, saved_id))

    def restore(self, saved_cluster: SavedCluster, removal: FileEdit) -> None:
        """Undo `remove`.

        If the file has changed since the removal, the cluster is appended instead of returning to its original
        position.

        Args:
            saved_cluster: The cluster that was removed.
            removal: The result of `remove`.

        Raises:
            SavedClusterError: Another cluster now has the same ID or name, or the file cannot be read or written.
        """
        with file_lock(self.path, self._write_error):
            if self._read() == removal.after:
                write_atomically(self.path, removal.before.encode())
            elif self.by_id(saved_cluster.id) is None:
                self._save(saved_cluster)
            else:
                raise SavedClusterError(
                    f"Cannot restore “{saved_cluster.name}”: a new cluster has its id. Remove that one first."
                )

    def _save(self, saved_cluster: SavedCluster) -> None:
        known = self.list()
        if saved_cluster in known:
            return
        # Only this name is checked, so that duplicates in the file do not block changes to other clusters.
        if any(
            saved_cluster.name.casefold() == other.name.casefold() for other in known if other.id != saved_cluster.id
        ):
            raise SavedClusterError(
                f"A saved cluster named “{saved_cluster.name}” already exists. Choose another name."
            )
        changes = dict.fromkeys(_ClusterEntry.__struct_fields__) | table_of(saved_cluster)
        self._edit(lambda text: with_changes(text, (_SECTION, saved_cluster.id), changes))

    def _edit(self, change: Callable[[str], str]) -> FileEdit:
        text = self._read()
        try:
            changed = change(text)
        except EditError as error:
            raise SavedClusterError(
                f"Cannot change {self.path}: {error}. The file was not changed; edit it in an editor."
            ) from None
        write_atomically(self.path, changed.encode())
        return FileEdit(text, changed)

    def _read(self) -> str:
        try:
            return read_config_text(self.path)
        except FileError as error:
            raise SavedClusterError(str(error)) from None

    def _write_error(self, reason: str, advice: str) -> SavedClusterError:
        message = f"Cannot write {self.path}: {reason}. The saved clusters were not changed. {advice}"
        return SavedClusterError(message)


def read_saved_clusters(text: str, path: Path) -> tuple[SavedCluster, ...]:
    """Parse the text of `profiles.toml`. Raises `SavedClusterError` with the path and line if it is invalid."""
    try:
        root = parse(text)
    except TomlSyntaxError as error:
        raise _line_error(path, error.line, str(error)) from None
    for key in root:
        if key != _SECTION:
            raise _line_error(path, line_of(text, (key,)), unknown_key(key, (_SECTION,)))
    tables = root.get(_SECTION, {})
    if not isinstance(tables, dict):
        raise _line_error(path, line_of(text, (_SECTION,)), "“profiles” must be a table, like [profiles.prod]")
    return tuple(_read_saved_cluster(saved_id, table, text, path) for saved_id, table in tables.items())


def _read_saved_cluster(saved_id: str, table: object, text: str, path: Path) -> SavedCluster:
    if isinstance(table, dict):
        table = {key: value for key, value in table.items() if key not in _OBSOLETE_KEYS}
    try:
        entry = msgspec.convert(table, _ClusterEntry)
    except msgspec.ValidationError as error:
        key, reason = _explain(str(error), saved_id)
        raise _line_error(path, line_of(text, (_SECTION, saved_id, key)), reason) from None
    if not entry.addresses:
        line = line_of(text, (_SECTION, saved_id, "addresses"))
        raise _line_error(path, line, "“addresses” needs at least one address")
    return SavedCluster(id=saved_id, **msgspec.structs.asdict(entry))


def _explain(message: str, saved_id: str) -> tuple[str, str]:
    """Convert a validation error to (key, user-facing message). The key is "" for errors about the whole table."""
    unknown = _UNKNOWN_FIELD.match(message)
    if unknown is not None:
        return unknown["key"], unknown_key(unknown["key"], _ClusterEntry.__struct_fields__)
    at = _ERROR_PATH.search(message)
    key = "" if at is None else at["key"]
    reason = _ERROR_PATH.sub("", message)
    if not key:
        return "", f"[profiles.{saved_id}]: {reason}"
    return key, f"“{key}” in [profiles.{saved_id}]: {reason}"


def _line_error(path: Path, line: int, reason: str) -> SavedClusterError:
    message = reason if reason.endswith(("?", ".")) else f"{reason}."
    return SavedClusterError(f"{path}, line {line}: {message} Fix this line; the file was not changed.")


def table_of(saved_cluster: SavedCluster) -> dict[str, object]:
    """Return the keys and values of a cluster's table in `profiles.toml`, without `id` and default values.

    Raises:
        SavedClusterError: A field has an invalid value.
    """
    values = msgspec.structs.asdict(saved_cluster)
    del values["id"]
    try:
        entry = msgspec.convert(msgspec.to_builtins(values), _ClusterEntry)
    except msgspec.ValidationError as error:
        raise SavedClusterError(f"Cannot save the cluster “{saved_cluster.name}”: {error}.") from None
    defaults = {field.name: field.default for field in msgspec.structs.fields(_ClusterEntry)}
    table = {key: value for key, value in msgspec.structs.asdict(entry).items() if value != defaults[key]}
    if "topics" in table:
        table["topics"] = [topic.value for topic in Topic if topic in entry.topics]
    table["addresses"] = list(entry.addresses)
    return table


@dataclass(frozen=True)
class _Removal:
    saved_cluster: SavedCluster
    edit: FileEdit
    secrets: dict[SecretKind, str] = field(default_factory=dict, repr=False)


class Trash:
    """Undo stack for removed saved clusters.

    The secrets of removed clusters are kept only in memory.
    """

    def __init__(self, saved_clusters: SavedClusters, secrets: Secrets) -> None:
        self._saved_clusters = saved_clusters
        self._secrets = secrets
        self._removals: list[_Removal] = []
        self._lock = asyncio.Lock()

    @property
    def last(self) -> SavedCluster | None:
        """The most recently removed cluster, which `undo` would restore, or None if there is nothing to undo."""
        return self._removals[-1].saved_cluster if self._removals else None

    async def remove(self, saved_cluster: SavedCluster) -> None:
        """Remove a saved cluster and its secrets, and keep both in memory for `undo`.

        Raises:
            SavedClusterError: The cluster cannot be removed. Nothing has changed.
        """
        async with self._lock:
            removal = _Removal(saved_cluster, self._saved_clusters.remove(saved_cluster.id))
            self._removals.append(removal)
            if saved_cluster.needs_secret:
                removal.secrets.update(await self._secrets.pop_all(saved_cluster.id))

    async def undo(self) -> None:
        """Restore the most recently removed cluster. Can be retried after a `SavedClusterError`."""
        async with self._lock:
            if not self._removals:
                return
            removal = self._removals[-1]
            self._saved_clusters.restore(removal.saved_cluster, removal.edit)
            self._removals.pop()
            for kind, secret in removal.secrets.items():
                await self._secrets.set(removal.saved_cluster.id, kind, secret)
