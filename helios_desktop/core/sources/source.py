"""What a source is: a kind of cluster that can be watched. `registry.py` lists all of them.

A source has a folder of its own, and a plugin (`core/plugin.py`) adds each one but Helios.
It produces observations; its reader turns them into the report of a member (`core/model/member_report.py`), live and in a
replay alike. Each class below states what all sources of its kind guarantee:

    Source             a name, a reader, addresses, sessions and a connection check
      GatewaySource    connects to a service in front of the cluster: Helios
      MemberSource     connects to the members themselves: etcd
"""

import random
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Protocol, runtime_checkable

from helios_desktop.core.model.observation import Observation
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import RefusedPasswords
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.core.sources.net.proxies import FindProxy
from helios_desktop.core.sources.poll_rate import PollRate
from helios_desktop.core.sources.reader import Reader
from helios_protocol.messages import Body
from helios_protocol.timestamps import EpochNs
from helios_protocol.topics import ALL_TOPICS, Topic

Download = Callable[[EpochNs, EpochNs, Path], Awaitable[bool]]
"""`GatewaySession.download_recording`"""


@dataclass(frozen=True)
class Identity:
    """Identifies a member independently of its name and address.

    Attributes:
        cluster_id: The ID of the member's cluster, from `MemberReport.cluster_id`.
        member_id: The ID that the cluster's own tools use for the member, from `ListedMember.member_id`.
    """

    cluster_id: str
    member_id: str


@dataclass(frozen=True)
class SessionOptions:
    """What a session observes, and where that goes. A source ignores the options that it does not support.

    Attributes:
        name: The observer of each observation.
        on_observation: Is called with each observation. It must return quickly, since nothing is received meanwhile.
        now_ns: Returns the time, by a clock that is never set.
        rng: The source of jitter for retries.
        phase_ns: A session that polls does so this long after each multiple of its period.
        poll_rate: How often a session polls, if it does. It can change at any time.
        node: The node to ask the server about, or that a member list has named for this address; otherwise None.
        topics: The initial subscription.
        epoch: The number of the last connection of an earlier session with this name, since epochs must be unique.
        refused: The passwords that must not be sent again, shared by all sessions of a program.
        cluster: The same for the sessions of one cluster, which try a new password one at a time.
        on_members: Is called regularly with the address of each member, if this machine can reach these addresses.
        earlier: The member that had this address at an earlier time. If another server has it now, the session is
            rejected: it sends no password and observes nothing.
        may_try: Returns whether another connection is allowed. Call it before each connection that only tries an
            address from a member list.
        relay_protocols: The WebSocket subprotocols of gateways that pass on their own observations.
        on_relayed: Is called with the text of each message in one of the `relay_protocols`.
    """

    name: str
    on_observation: Callable[[Observation], None]
    now_ns: Callable[[], EpochNs]
    rng: random.Random = field(default_factory=random.Random)
    phase_ns: int = 0
    poll_rate: PollRate = field(default_factory=PollRate)
    node: str | None = None
    topics: frozenset[Topic] = ALL_TOPICS
    epoch: int = 0
    refused: RefusedPasswords = field(default_factory=RefusedPasswords)
    cluster: str = ""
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
        """Connect now, even during a backoff or after a rejection, such as a refused login."""

    def skip_backoff(self) -> None:
        """Retry now instead of waiting for the backoff. Unlike `reconnect_now`, never repeat a refused login."""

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
        """Set what is polled because the gateway does not push it. This replaces the earlier choice.

        Args:
            messages: The types of messages to request, such as `Latency`.
            histograms: The names of custom metrics to request individually, if `messages` has `CustomMetrics`.
        """

    async def download_recording(self, since_ns: EpochNs, until_ns: EpochNs, path: Path) -> bool:
        """Download a time range of the server's recording.

        Args:
            since_ns: The start.
            until_ns: The end, at most `MAX_RECORDING_NS` later.
            path: The file to create or replace.

        Returns:
            False if nothing was recorded in that range. No file is written then.

        Raises:
            CallError: The request failed.
            OSError: The file cannot be written.
        """


@dataclass(frozen=True)
class DataPosition:
    """A server's latest data revision, and its Raft indices just after that revision (0 if not reported)."""

    revision: int
    commit_index: int
    applied_index: int


@runtime_checkable
class ComparingSession(SourceSession, Protocol):
    """A session with a server that can compute a hash of its data, so that members can be compared."""

    async def read_position(self) -> DataPosition:
        """Request the server's latest revision and Raft indices. Raises `CallError`."""

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Request a hash of the server's data, which arrives as an observation with a `DataHash`.

        The server reads its whole database to compute the hash.

        Args:
            revision: The revision to hash, if the server still has it.
            comparison: The number that the hashes of all members in one comparison share.

        Raises:
            CallError: The request failed.
        """


@dataclass(frozen=True)
class LocalAccess:
    """How to connect to a cluster according to the environment variables and files of this machine.

    A text is "" if nothing was found for it.

    Attributes:
        addresses: The servers, as text for `parse_addresses`.
        ca_file: The path of the trusted certificates.
        cert_file: The path of the client certificate.
        key_file: The path of the client's private key.
        username: The user to log in as.
        password: That user's password.
        skips_verify: Whether any server certificate is accepted.
        problem: Why the certificates cannot be used, and what helps; "" if they can.
    """

    addresses: str = ""
    ca_file: str = ""
    cert_file: str = ""
    key_file: str = ""
    username: str = ""
    password: str = field(repr=False, default="")
    skips_verify: bool = field(default=False, kw_only=True)
    problem: str = ""


@dataclass(frozen=True, kw_only=True)
class Source:
    """A kind of server. Except for Helios, its name is the scheme of its addresses, with an additional “s” for TLS.

    Attributes:
        name: Identifies the source in recordings, so it must never change.
        reader: Translates the source's observations into member reports.
        open_session: Prepares a session; its `run` connects.
        why_unsupported: Returns why this installation cannot connect to an address; None if it can.
        check_plan: Returns the steps of the connection check for an address, in order.
        accepts_tokens: Whether a token can take the place of a username and a password.
        max_bytes_per_minute: What one server can add to the journal.
        default_port: The port of an address that has this scheme and names no port.
        api_paths: URL paths that are removed from the end of an address, because users copy them along.
        schemes: The schemes that the error about an unsupported scheme suggests.
        ports: An address with one of these ports belongs to this source, even with `http://` or without a scheme.
        parse_address: Parses an address with one of the source's additional schemes; returns None for any other text.
        qualify: Rewrites comma-separated addresses with a scheme that selects this source on any port.
        find_proxy: Chooses the proxy for an address; None for the rules of curl.
    """

    name: str
    reader: Reader[Any]
    open_session: Callable[[Endpoint, SessionOptions], SourceSession]
    check_plan: Callable[[Address], Sequence[CheckStep]]
    accepts_tokens: bool
    max_bytes_per_minute: int
    why_unsupported: Callable[[Address], Failure | None] = lambda _address: None
    default_port: int = 0
    api_paths: tuple[str, ...] = ()
    schemes: tuple[str, ...] = ()
    ports: frozenset[int] = frozenset()
    parse_address: Callable[[str], Address | None] = lambda _text: None
    qualify: Callable[[str], str] = lambda text: text
    find_proxy: FindProxy | None = None


@dataclass(frozen=True, kw_only=True)
class GatewaySource(Source):
    """A source whose servers are services in front of the cluster.

    Attributes:
        open_session: Prepares a session that can also subscribe, poll and download.
        open_download: Logs in to download what a gateway has recorded, without a session. Raises `CallError`.
    """

    open_session: Callable[[Endpoint, SessionOptions], GatewaySession]
    open_download: Callable[[Endpoint], AbstractAsyncContextManager[Download]]


@dataclass(frozen=True, kw_only=True)
class MemberSource(Source):
    """A source whose servers are the members themselves. Its sessions call `on_members`, and respect `earlier`.

    Attributes:
        open_session: Prepares a session that can also hash the member's data.
        local_access: Finds connection settings. It takes the environment variables, and whether to search the files of
            this machine, too.
    """

    open_session: Callable[[Endpoint, SessionOptions], ComparingSession]
    local_access: Callable[[Mapping[str, str], bool], Awaitable[LocalAccess]]
