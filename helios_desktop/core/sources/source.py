"""What a source is: a kind of cluster that can be watched. `registry.py` lists all of them.

A source has a folder of its own, and a plugin (`core/plugin.py`) adds each one but Helios.
It produces observations; its reader turns them into the report of a member (`core/model/report.py`), live and in a
replay alike. Each class below states what all sources of its kind guarantee:

    Source               a name, a reader and its wording
      FileSource         reads files: etcd's logs
      LiveSource         has addresses, sessions and a connection check
        GatewaySource    connects to a service in front of the cluster: Helios
        MemberSource     connects to the members themselves: etcd
"""

import random
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, Protocol, runtime_checkable

from helios_desktop.core.model.messages import Body
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.topics import ALL_TOPICS, Topic
from helios_desktop.core.sources.check_results import CheckStep, Steps, Verdict
from helios_desktop.core.sources.log_warnings import LogWarning
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.proxies import FindProxy
from helios_desktop.core.sources.pace import Pace
from helios_desktop.core.sources.reader import Reader

Download = Callable[[int, int, Path], Awaitable[bool]]
"""`GatewaySession.download_recording`"""
MAX_RECORDING_NS: Final = 3600 * 1_000_000_000
"""The longest part that a gateway sends at once."""
STANDARD_INPUT: Final = Path("-")


@dataclass(frozen=True)
class Identity:
    """A member of a cluster, with the ids of `MemberReport.cluster_id` and `ListedMember.member_id`."""

    cluster_id: str
    member_id: str


@dataclass(frozen=True)
class SessionOptions:
    """What a session observes, and where that goes. A source ignores the options that it does not support.

    name:           the observer of each observation
    on_observation: must return quickly, since nothing is received meanwhile
    now_ns:         the time in epoch nanoseconds, by a clock that is never set
    phase_ns:       a session that polls does so this long after each multiple of its period
    pace:           how often a session polls, if it does. It can change at any time
    node:           the node to ask the server about, or that a member list has named for this address; otherwise None
    epoch:          that of the last connection of an earlier session with this name, since epochs must be unique
    refused:        shared by all sessions of a program
    on_members:     is called regularly with the address of each member, if this machine can reach these addresses
    earlier:        the member that had this address at an earlier time. If another server has it now, the session
                    is rejected: it sends no password and observes nothing
    may_try:        must be asked before each connection that only tries an address from a member list
    relay_protocols: the subprotocols of gateways that pass on their observations; such messages go to `on_relayed`
    """

    name: str
    on_observation: Callable[[Observation], None]
    now_ns: Callable[[], int]
    rng: random.Random = field(default_factory=random.Random)
    phase_ns: int = 0
    pace: Pace = field(default_factory=Pace)
    node: str | None = None
    topics: frozenset[Topic] = ALL_TOPICS
    epoch: int = 0
    refused: RefusedPasswords = field(default_factory=RefusedPasswords)
    on_members: Callable[[Mapping[str, Address]], None] = lambda _members: None
    earlier: Identity | None = None
    may_try: Callable[[], bool] = lambda: True
    relay_protocols: tuple[str, ...] = ()
    on_relayed: Callable[[str], None] = lambda _text: None


class SourceSession(Protocol):
    """The connection to one server of a cluster. All methods must be called on the event loop of `run`."""

    async def run(self) -> None:
        """Connect, and reconnect after failures, until cancelled or stopped. May be called once."""

    def reconnect_now(self) -> None:
        """Connect now: skip a backoff, and retry what was rejected."""

    def skip_backoff(self) -> None:
        """End a backoff although the user has not asked for it: a login that was refused or cancelled stays so."""

    def disconnect(self) -> None:
        """Disconnect, and stay offline until `reconnect_now`."""

    def stop(self) -> None:
        """Disconnect permanently: `run` returns soon."""


@runtime_checkable
class GatewaySession(SourceSession, Protocol):
    """A session with a gateway, which pushes the messages of the topics that are subscribed to."""

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics, now and after each reconnect."""

    def poll(self, messages: frozenset[type[Body]], histograms: tuple[str, ...] = ()) -> None:
        """Poll exactly these types of messages, which the gateway does not push, and these histograms."""

    async def download_recording(self, since_ns: int, until_ns: int, path: Path) -> bool:
        """Write what the server recorded in that time to a new file. Return False if that is nothing.

        Raises `CallError`, and OSError if the file cannot be written.
        """


@dataclass(frozen=True)
class DataPosition:
    """The latest revision of a server's data, and its indices just after that; 0 if it does not report them."""

    revision: int
    commit_index: int
    applied_index: int


@runtime_checkable
class ComparingSession(SourceSession, Protocol):
    """A session with a server that can compute a hash of its data, so that members can be compared."""

    async def read_position(self) -> DataPosition:
        """Return how far the server's data is. Raises `CallError`."""

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Observe a `DataHash`, at this revision if the server still has it, with the number of the comparison.

        The server reads its whole database for that. Raises `CallError`.
        """


@dataclass(frozen=True)
class LocalAccess:
    """How to connect to a cluster according to the environment variables and files of this machine.

    problem: why its certificates cannot be used, and what helps; "" if they can
    """

    addresses: str = ""
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    username: str = ""
    password: str = field(repr=False, default="")
    skips_verify: bool = field(default=False, kw_only=True)
    problem: str = ""


class FilesError(Exception):
    """Files cannot be read, or have nothing about a cluster. Its text is the state, the cause and the next step."""


@dataclass(frozen=True)
class FileContents:
    """What files say about the past of a cluster.

    observations: in the order of time, at least one
    remarks:      sentences about what was read, what is missing, and what was corrected
    """

    cluster: str
    observations: Iterable[Observation]
    remarks: tuple[str, ...] = ()
    warnings: tuple[LogWarning, ...] = ()


OnProgress = Callable[[int, int], None]
"""Takes how many bytes were read, and how many there are, or 0 if that is unknown. It may raise to cancel."""


@dataclass(frozen=True, kw_only=True)
class Wording:
    """The texts that differ between sources.

    address: the label of `ListedMember.address`
    begin:   the first entry of the timeline; "" for the start of the monitor
    no_past: why --since cannot read logs, and what helps
    origin:  what a report is based on; "" for the numbers of servers and messages
    steady:  says that no loss of the members `{}` is known. Their names are joined with `steady_conjunction`
    """

    address: str = "Raft"
    begin: str = ""
    close: str = "Close recording"
    in_recording: str = "in a recording"
    no_graphs: str = "No member metrics"
    no_incidents: str = "No incidents"
    no_past: str = "No access to logs. For a recorder's history, use “helios-desktop fetch”."
    no_writes: str = "No write was seen, so it is unknown whether writes worked."
    origin: str = ""
    steady: str = "{} took part {when}."
    steady_conjunction: str = "and"


@dataclass(frozen=True, kw_only=True)
class Source:
    """A kind of observations.

    name:   identifies the source in recordings, so it must never change
    reader: translates its observations
    """

    name: str
    reader: Reader[Any]
    wording: Wording = Wording()


@dataclass(frozen=True, kw_only=True)
class FileSource(Source):
    """A source that knows only the past, from files.

    read_files: blocks while it reads files, folders or archives; `-` is standard input. Raises `FilesError`
    purpose:    sentences about what such files show
    commands:   the name of each kind of installation, and the command that saves its files
    """

    read_files: Callable[[Sequence[Path], OnProgress], FileContents]
    purpose: str = ""
    commands: tuple[tuple[str, str], ...] = ()


@dataclass(frozen=True, kw_only=True)
class LiveSource(Source):
    """A kind of server. Except for Helios, its name is the scheme of its addresses, with an additional “s” for TLS.

    open_session:         prepares a session; its `run` connects
    check_plan:           returns the steps of the connection check for an address, in order
    accepts_tokens:       whether a token can take the place of a username and a password
    max_bytes_per_minute: what one server can add to the journal
    default_port:         for an address with this scheme and without a port
    api_paths:            users copy these together with an address, so they are removed from it
    schemes:              those that an error lists for it
    ports:                an address with one of these is of this source, even with `http://` or without a scheme
    parse_address:        reads the addresses with its other schemes, and returns None for the rest
    qualify:              returns addresses, separated by commas, with the scheme that makes them its own on any port
    find_proxy:           None for the rules of curl
    """

    open_session: Callable[[Endpoint, SessionOptions], SourceSession]
    check_plan: Callable[[Address], Sequence[CheckStep]]
    accepts_tokens: bool
    max_bytes_per_minute: int
    default_port: int = 0
    api_paths: tuple[str, ...] = ()
    schemes: tuple[str, ...] = ()
    ports: frozenset[int] = frozenset()
    parse_address: Callable[[str], Address | None] = lambda _text: None
    qualify: Callable[[str], str] = lambda text: text
    find_proxy: FindProxy | None = None


@dataclass(frozen=True, kw_only=True)
class GatewaySource(LiveSource):
    """A source whose servers are services in front of the cluster.

    open_download: signs in to download what a gateway has recorded, without a session. Raises `CallError`
    """

    open_session: Callable[[Endpoint, SessionOptions], GatewaySession]
    open_download: Callable[[Endpoint], AbstractAsyncContextManager[Download]]


@dataclass(frozen=True, kw_only=True)
class MemberSource(LiveSource):
    """A source whose servers are the members themselves. Its sessions call `on_members`, and respect `earlier`.

    ssh_check_steps: yields the steps of the connection check that lead to a member with an `ssh://` address
    keep_logins:     keeps the SSH logins of a cluster meanwhile, so that the user is asked only once
    check_ssh:       the step of `doctor` for the SSH client of this machine. It blocks
    local_access:    takes the environment, and whether to search the files of this machine, too
    read_past:       reads the logs of the members from a time until now, and ends by closing an observer. There can
                     be no observation at all. Raises `FilesError`
    """

    open_session: Callable[[Endpoint, SessionOptions], ComparingSession]
    ssh_check_steps: Callable[[Endpoint], AbstractAsyncContextManager[Steps]]
    keep_logins: Callable[[Endpoint], AbstractAsyncContextManager[None]]
    check_ssh: Callable[[], Verdict]
    local_access: Callable[[Mapping[str, str], bool], Awaitable[LocalAccess]]
    read_past: Callable[[Sequence[Endpoint], int, OnProgress], Awaitable[FileContents]]
