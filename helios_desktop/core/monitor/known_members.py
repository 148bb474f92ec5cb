"""Remembers where the members of a cluster were found, so that it can be watched while its own addresses fail.

Each cluster has a small file beside the journals. Commands have no journal, and a journal's retention is short.
"""

import asyncio
import hashlib
import logging
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from itertools import chain
from pathlib import Path
from typing import Annotated, Final, NoReturn

import msgspec

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.address import Address, AddressError
from helios_desktop.core.sources.source import Identity
from helios_desktop.core.system.atomic_file import write_atomically
from helios_desktop.core.system.threads import in_thread
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import MAX_MEMBERS
from helios_system.root_safety import check_trusted

_MAX_BYTES: Final = 1024 * 1024
_SOCKET_STARTS: Final = ("/", "@")
"""The relative path of a socket can look like a host and a port."""
_Members = Annotated[dict[str, Identity], msgspec.Meta(max_length=MAX_MEMBERS)]
"""The members by observer name. A name has no scheme, so a file cannot turn off TLS or choose another source."""

_log = logging.getLogger(__name__)


class KnownMembers:
    """The members that have responded at addresses that are not in the configuration.

    The constructor reads the file. Changes are written only while `keep_saved` runs.

    Args:
        config: The cluster. Its ID, addresses and username select the file.
        folder: The folder of the journals. The file is in its subfolder `members`.
    """

    def __init__(self, config: ClusterConfig, folder: Path) -> None:
        self._config = config
        # With another address or user, it can be another cluster, and the password is not meant for the earlier one.
        key = repr((config.saved_id, sorted(map(str, config.addresses)), config.credentials.username))
        self._path = folder / "members" / f"{hashlib.sha256(key.encode()).hexdigest()[:32]}.json"
        self._members = _read(self._path)
        self._has_changed = asyncio.Event()

    def addresses(self) -> Mapping[Address, Identity]:
        """Return which member was at each address. Invalid addresses are left out."""
        found = {}
        for name, identity in self._members.items():
            model = self._model_for(name)
            try:
                address = parse_address(str(model).removesuffix(model.name) + name)
            except AddressError:
                continue
            if address.name == name:
                found[address] = identity
        return found

    def _model_for(self, name: str) -> Address:
        """Return an address with the scheme and the user that the member with this name was reached with."""
        addresses = self._config.addresses
        same_server = (address for address in addresses if name.startswith(f"{address.host_and_port}/"))
        model = next(chain(same_server, (address for address in addresses if not address.is_ssh), addresses))
        # A member that is reached at a socket can list others with a host and a port.
        if model.is_socket and model.host.startswith(_SOCKET_STARTS) and not name.startswith(_SOCKET_STARTS):
            return replace(model, is_socket=False)
        return model

    def update(self, state: ClusterState) -> None:
        """Remember the members that respond, and forget those that were removed, or belong to another cluster."""
        present = {}
        for observer in state.observers.values():
            if observer.freshness.is_stale or not observer.report.cluster_id:
                continue
            if observer.node is not None and observer.node in state.members:
                present[observer.name] = Identity(observer.report.cluster_id, state.members[observer.node].member_id)
        if not present:
            return

        cluster_id = next(iter(present.values())).cluster_id
        silent = {Identity(cluster_id, member.member_id) for member in state.members.values()} - set(present.values())
        members = {name: identity for name, identity in self._members.items() if identity in silent} | present
        for address in self._config.addresses:
            members.pop(address.name, None)

        if members != self._members:
            self._members = members
            self._has_changed.set()

    async def keep_saved(self) -> NoReturn:
        """Write the members to their file after each change, until cancelled. A write error is logged, not raised."""
        while True:
            await self._has_changed.wait()
            self._has_changed.clear()
            try:
                await in_thread(partial(_write, self._path, self._members))
            except OSError as error:
                _log.warning("the members of %s were not saved: %s", self._config.name, error)


def _read(path: Path) -> dict[str, Identity]:
    try:
        check_trusted(path)  # it decides where a password is sent
        if not path.is_file():
            return {}
        with path.open("rb") as file:
            members: dict[str, Identity] = msgspec.json.decode(file.read(_MAX_BYTES), type=_Members)
    except (OSError, *DECODE_ERRORS) as error:
        _log.warning("%s is ignored: %s", path, error)
        return {}
    return members


def _write(path: Path, members: Mapping[str, Identity]) -> None:
    check_trusted(path)
    write_atomically(path, msgspec.json.encode(members))
