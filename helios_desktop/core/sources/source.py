"""What a source is: a kind of cluster that can be watched. `registry.py` lists all of them.

A source has a folder of its own. Its sessions connect to the cluster and produce observations; its readers turn the
responses in them into the messages of `core/model/messages.py`, live and in a replay alike.
"""

from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Protocol, runtime_checkable

from helios_desktop.core.model.messages import PolledBody
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.sources.helios.rest import RestCall

Download = Callable[[int, int, Path], Awaitable[bool]]
"""`SourceSession.download_recording`"""


class SourceSession(Protocol):
    """The connection to one server of a cluster. All methods must be called on the event loop of `run`."""

    async def run(self) -> None:
        """Connect, and reconnect after failures, until cancelled or stopped. May be called once."""

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics, if the source has topics."""

    def poll(self, calls: frozenset[RestCall]) -> None:
        """Poll exactly these resources, if the source does not decide that by itself."""

    async def download_recording(self, since_ns: int, until_ns: int, target: Path) -> bool:
        """Write what the server recorded in that time to a new file. Return False if that is nothing.

        Raises `CallError`, and OSError if the file cannot be written.
        """

    def reconnect_now(self) -> None:
        """Connect now: skip a backoff, and retry what was rejected."""

    def disconnect(self) -> None:
        """Disconnect, and stay offline until `reconnect_now`."""

    def stop(self) -> None:
        """Disconnect for good: `run` returns soon."""


@runtime_checkable
class ComparingSession(SourceSession, Protocol):
    """A session with a server that can compute a hash of its data, so that members can be compared."""

    async def read_revision(self) -> int:
        """Return the latest revision of the server's data. Raises `CallError`."""

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Observe a `DataHash`, at this revision if the server still has it, with the number of the comparison.

        The server reads its whole database for that. Raises `CallError`.
        """


Reader = Callable[[str, str], tuple[PolledBody | None, str]]
"""Reads a response. Takes its text and the context, and returns the message in it, if any, and the new context.

The context is a text that the source needs to read later responses, such as the names of the members. It is kept per
server, and is "" at first.
"""


@dataclass(frozen=True)
class LocalAccess:
    """How to connect to a cluster according to the environment variables and files of this machine."""

    addresses: str = ""
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    username: str = ""
    password: str = field(repr=False, default="")


@dataclass(frozen=True)
class Source:
    """A kind of cluster.

    name:         the scheme of its addresses, which use TLS if it ends in an additional “s”; "" for Helios gateways
    open_session: takes the arguments of the Helios session, and `on_members`, which a session can call with the
                  addresses of all members to have them watched as well
    default_port: if an address has none
    readers:      by the `source` of the observation
    needs_login:  whether nothing works without a password or token
    local_access: takes the environment, and whether to search the files of this machine, too
    compares_data: its sessions are `ComparingSession`s
    """

    name: str
    open_session: Callable[..., SourceSession]
    default_port: int = 0
    readers: Mapping[str, Reader] = field(default_factory=dict)
    needs_login: bool = True
    local_access: Callable[[Mapping[str, str], bool], LocalAccess] | None = None
    compares_data: bool = False
