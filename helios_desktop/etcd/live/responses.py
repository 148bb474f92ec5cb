"""The responses of etcd, and the names of its members. Pure.

etcd reports members by number; their names are in the member list. Numbers arrive as strings, and fields that are 0,
false or empty are missing.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Annotated, Final, TypeVar

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.model.member_report import Alarm, Role, safe_name
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS
from helios_desktop.etcd.live.metrics import Amount
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import MAX_INT64, MAX_MEMBERS, MAX_TEXT, BoundedInt, Text
from helios_protocol.timestamps import NS

# The observations of the calls are named after their paths in etcd's JSON API, which has the same form.
STATUS: Final = "POST /v3/maintenance/status"
MEMBER_LIST: Final = "POST /v3/cluster/member/list"
METRICS: Final = "GET /metrics"
DATA_HASH: Final = "POST /v3/maintenance/hashkv"
CERTIFICATE: Final = "TLS certificate"
"""This source is no request: a handshake shows until when the certificate is valid, in seconds since the epoch."""
PACE: Final = "Polling pace"
"""This source is no request: its text is a `ConnectionChange` in which only the slowdown is new."""
STATUS_PERIOD_NS: Final = NS
METRICS_PERIOD_NS: Final = 2 * NS
_ALARM: Final = re.compile(r"(?:memberID:\s*(\d{1,20})\s+)?alarm:\s*(\w{1,100})", re.ASCII)
_URL: Final = re.compile(r"(\w+)://(?:[^/?#]*@)?([^/?#]*)")
_BRACKETED_IPV4: Final = re.compile(r"\A\[([0-9.]+)\]")
_COUNT: Final = re.compile("[0-9]{1,19}")
_ALARMS: Final = {"NOSPACE": "no_space", "CORRUPT": "corrupt"}

T = TypeVar("T")


class ResponseHeader(Struct, frozen=True, gc=False):
    """The header of each response: which member of which cluster sent it."""

    member_id: Text = "0"
    cluster_id: Text = "0"
    revision: str = "0"


class Member(Struct, frozen=True, gc=False):
    """A member in the member list. It has no name and no client URL before it has started for the first time.

    Attributes:
        node_id: What this program calls it; "" as etcd sends the list, and set by `MemberList.identified`.
    """

    id: Text = msgspec.field(name="ID", default="0")
    name: str = ""
    client_urls: tuple[str, ...] = msgspec.field(name="clientURLs", default=())
    peer_urls: tuple[str, ...] = msgspec.field(name="peerURLs", default=())
    is_learner: bool = msgspec.field(name="isLearner", default=False)
    node_id: Text = ""

    @property
    def is_started(self) -> bool:
        """Whether the member has ever been started. With `--name ""`, it has no name even then."""
        return bool(self.name or self.client_urls)

    @property
    def peer_hosts(self) -> frozenset[str]:
        """Where the other members reach this member. Unlike the hosts of its client URLs, these must be its own."""
        return frozenset(map(_host_of, self.peer_urls))

    @property
    def address(self) -> str:
        """The member's host and port for the user: where it serves clients, otherwise its peers."""
        own = self.peer_hosts
        urls = (*sorted(self.client_urls, key=lambda url: _host_of(url) not in own), *self.peer_urls)
        address = next((split_url(url)[1] for url in urls), "")
        if self.peer_urls and _host_of(urls[0]) in WILDCARD_HOSTS:  # as many containers advertise
            return f"{split_url(self.peer_urls[0])[1].rpartition(':')[0]}:{address.rpartition(':')[2]}"
        return address


class MemberList(Struct, frozen=True, gc=False):
    """The response to `MEMBER_LIST`. One that `is_partial` is not from etcd, but from `front.list_of_seen`."""

    header: ResponseHeader = ResponseHeader()
    members: Annotated[tuple[Member, ...], Meta(max_length=MAX_MEMBERS)] = ()
    is_partial: bool = False

    def find(self, member_id: str) -> Member | None:
        """Return the member with this id; None if it is not listed."""
        return next((member for member in self.members if member.id == member_id), None)

    def names(self) -> Mapping[str, str]:
        """Return the name of each member by its id; without a unique and safe name, the id as `etcdctl` prints it."""
        names = {member.id: member.node_id for member in self.members}
        if all(names.values()):
            return names

        name_counts = Counter(member.name for member in self.members)
        for member in self.members:
            if member.node_id:
                names[member.id] = member.node_id
            elif member.name and name_counts[member.name] == 1 and safe_name(member.name) == member.name:
                names[member.id] = member.name
            else:
                names[member.id] = hexadecimal(member.id)
        return names

    def identified(self, before: "MemberList") -> "MemberList":
        """Return the list with the `node_id` of each member, which stays the same while its name does.

        Otherwise, a leader would become another node as soon as a member with the same name is added or removed.
        """
        old_ids = {(member.id, member.name): member.node_id for member in before.members if member.node_id}
        kept_ids = {member.id: node for member in self.members if (node := old_ids.get((member.id, member.name)))}
        names = self.names()
        taken_ids = set(kept_ids.values())

        members = []
        for member in self.members:
            if member.id in kept_ids:
                node_id = kept_ids[member.id]
            elif names[member.id] in taken_ids:
                node_id = hexadecimal(member.id)
            else:
                node_id = names[member.id]
            members.append(replace(member, node_id=node_id))
        return replace(self, members=tuple(members))


class StatusResponse(Struct, frozen=True, gc=False, rename="camel"):
    """The response to `STATUS`. `leader` is "0" if the member knows no leader, and `errors` also has the alarms."""

    header: ResponseHeader = ResponseHeader()
    leader: Text = "0"
    raft_term: str = "0"
    raft_index: str = "0"
    raft_applied_index: str = "0"
    is_learner: bool = False
    errors: tuple[str, ...] = ()
    version: Text = ""

    def __post_init__(self) -> None:
        counts = (self.raft_term, self.raft_index, self.raft_applied_index, self.header.revision)
        if not all(map(is_count, counts)):
            raise ValueError("not a count")  # msgspec turns it into a `ValidationError`

    @property
    def role(self) -> Role:
        """The role of the member. etcd does not report candidates, but a voter without a leader starts elections."""
        if self.is_learner:
            return Role.LEARNER
        if self.leader == "0":
            return Role.CANDIDATE
        return Role.LEADER if self.leader == self.header.member_id else Role.FOLLOWER

    def alarms(self, names: Mapping[str, str]) -> Iterator[Alarm]:
        """Yield the alarms. `names` are those of the members, by id."""
        for error in self.errors:
            if match := _ALARM.search(error):
                member_id = match[1] or ""
                yield Alarm(_ALARMS.get(match[2], match[2].lower()), names.get(member_id) or hexadecimal(member_id))


class TimedStatus(Struct, frozen=True, gc=False):
    """What is observed of a request for a status.

    Attributes:
        connect_ms: How long a TCP handshake took when that was last measured; 0 if it never was.
        response: None if the request timed out although the member's metrics respond.
    """

    took_ms: Amount
    connect_ms: Amount = 0.0
    response: StatusResponse | None = None


class DataHashResult(Struct, frozen=True, gc=False):
    """The response to `DATA_HASH`."""

    hash: BoundedInt = 0
    compact_revision: Text = "0"
    header: ResponseHeader = ResponseHeader()


class DataHashResponse(Struct, frozen=True, gc=False):
    """The response with the revision that was asked for, which it does not repeat; 0 for the one in its header."""

    revision: BoundedInt
    response: DataHashResult
    comparison: BoundedInt = 0


def parse(kind: type[T], text: str) -> T | None:
    """Return the response, or None if the text is something else."""
    try:
        return msgspec.json.decode(text, type=kind)
    except DECODE_ERRORS:
        return None


class _Sent(Struct, frozen=True, gc=False):
    header: ResponseHeader = ResponseHeader()


def sender_of(text: str) -> str:
    """Return the id of the member that sent a response; "" if it names none."""
    return (parse(_Sent, text) or _Sent()).header.member_id.lstrip("0")


def split_url(url: str) -> tuple[str, str]:
    """Return the scheme of a member's URL, and its `host:port`; both are "" if it is not a URL.

    `urlsplit` rejects URLs that etcd accepts, such as `http://[127.0.0.1]:2379`.
    """
    match = _URL.match(url)
    return ("", "") if match is None else (match[1].lower(), _BRACKETED_IPV4.sub(r"\1", match[2])[:MAX_TEXT])


def _host_of(url: str) -> str:
    return split_url(url)[1].rpartition(":")[0].strip("[]")


def is_count(text: str) -> bool:
    """Return whether the text is a whole number from 0 that fits into 64 bits."""
    return _COUNT.fullmatch(text) is not None and int(text) <= MAX_INT64


def hexadecimal(member_id: str) -> str:
    """Return an id as `etcdctl` and the metrics print it."""
    return f"{int(member_id):x}" if member_id.isdecimal() and len(member_id) <= 20 else member_id
