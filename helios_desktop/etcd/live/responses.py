"""etcd API response types and member name resolution. Performs no I/O.

etcd identifies members by numeric ID; names only appear in the member list. Numbers are encoded as strings, and fields
that are 0, false or empty are omitted.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.model.member_report import Alarm, Role, safe_name
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS
from helios_desktop.etcd.live.metrics import Amount
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.messages import MAX_INT64, MAX_MEMBERS, MAX_TEXT, BoundedInt, Text
from helios_protocol.timestamps import NS

# Observation sources are named after the equivalent paths in etcd's JSON API, which uses the same format.
STATUS: Final = "POST /v3/maintenance/status"
MEMBER_LIST: Final = "POST /v3/cluster/member/list"
METRICS: Final = "GET /metrics"
DATA_HASH: Final = "POST /v3/maintenance/hashkv"
CERTIFICATE: Final = "TLS certificate"
"""Source label for observations of a certificate's expiry time.

The time is read from the TLS handshake, and is given in seconds since the epoch.
"""
LEADERLESS: Final = "Status from /metrics"
"""Source label for a `LeaderlessStatus`."""
POLL_RATE: Final = "Polling pace"
"""Source label for observations of a poll rate change.

The payload is a `ConnectionChange` with the new polling interval multiplier. The connection phase is unchanged.
"""
STATUS_PERIOD_NS: Final = NS
METRICS_PERIOD_NS: Final = 2 * NS
_ALARM: Final = re.compile(r"(?:memberID:\s*(\d{1,20})\s+)?alarm:\s*(\w{1,100})", re.ASCII)
_URL: Final = re.compile(r"(\w+)://(?:[^/?#]*@)?([^/?#]*)")
_BRACKETED_IPV4: Final = re.compile(r"\A\[([0-9.]+)\]")
_COUNT: Final = re.compile("[0-9]{1,19}")
_ALARMS: Final = {"NOSPACE": "no_space", "CORRUPT": "corrupt"}


class ResponseHeader(Struct, frozen=True, gc=False):
    """Common response header that identifies the responding member and its cluster."""

    member_id: Text = "0"
    cluster_id: Text = "0"
    revision: str = "0"


class Member(Struct, frozen=True, gc=False):
    """A member list entry. The name and client URLs are empty until the member first starts.

    Attributes:
        node_id: The application's name for the member. Not sent by etcd, but set by `MemberList.identified`.
    """

    id: Text = msgspec.field(name="ID", default="0")
    name: str = ""
    client_urls: tuple[str, ...] = msgspec.field(name="clientURLs", default=())
    peer_urls: tuple[str, ...] = msgspec.field(name="peerURLs", default=())
    is_learner: bool = msgspec.field(name="isLearner", default=False)
    node_id: Text = ""

    @property
    def is_started(self) -> bool:
        """Whether the member has ever started, which is when it publishes its name and client URLs.

        The URLs are checked too, because a member started with `--name ""` never has a name.
        """
        return bool(self.name or self.client_urls)

    @property
    def peer_hosts(self) -> frozenset[str]:
        """The hosts in the member's peer URLs. Unlike client URLs, these always point to the member itself."""
        return frozenset(map(_host_of, self.peer_urls))

    @property
    def address(self) -> str:
        """The member's `host:port` for display, taken from its client URLs or, failing that, its peer URLs."""
        own = self.peer_hosts
        urls = (*sorted(self.client_urls, key=lambda url: _host_of(url) not in own), *self.peer_urls)
        address = next((split_url(url)[1] for url in urls), "")
        if self.peer_urls and _host_of(urls[0]) in WILDCARD_HOSTS:  # common in containers
            return f"{split_url(self.peer_urls[0])[1].rpartition(':')[0]}:{address.rpartition(':')[2]}"
        return address


class MemberList(Struct, frozen=True, gc=False):
    """etcd's response to a member list request.

    Attributes:
        is_partial: Whether members may be missing. Behind a proxy that lists only itself, the list is built from the
            members seen so far.
    """

    header: ResponseHeader = ResponseHeader()
    members: Annotated[tuple[Member, ...], Meta(max_length=MAX_MEMBERS)] = ()
    is_partial: bool = False

    def find(self, member_id: str) -> Member | None:
        """Return the member with this ID, or None if it is not listed."""
        return next((member for member in self.members if member.id == member_id), None)

    def names(self) -> Mapping[str, str]:
        """Map member IDs to names.

        A name already assigned by the application takes precedence. If etcd's name is empty, duplicated, unprintable or
        too long, the hexadecimal ID is used instead.
        """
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

    def identified(self, before: MemberList) -> MemberList:
        """Return a copy of the list with an application-level name (`node_id`) assigned to every member.

        Names carry over from the previous list, `before`, unless the member was renamed. This keeps the leader's name
        stable when another member with the same etcd name is added or removed.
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
    """etcd's status response. `leader` is "0" if the member has no leader, and `errors` includes alarms."""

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
        """The member's role.

        etcd does not report the candidate role, so a voter without a leader is assumed to be a candidate.
        """
        if self.is_learner:
            return Role.LEARNER
        if self.leader == "0":
            return Role.CANDIDATE
        return Role.LEADER if self.leader == self.header.member_id else Role.FOLLOWER

    def alarms(self, names: Mapping[str, str]) -> Iterator[Alarm]:
        """Yield the alarms. `names` maps member IDs to names."""
        for error in self.errors:
            if match := _ALARM.search(error):
                member_id = match[1] or ""
                yield Alarm(_ALARMS.get(match[2], match[2].lower()), names.get(member_id) or hexadecimal(member_id))


class TimedStatus(Struct, frozen=True, gc=False):
    """The result and timing of a status request.

    Attributes:
        connect_ms: The most recently measured TCP handshake time, or 0 if it was never measured.
        response: The response, or None if the request timed out while metrics requests still succeed.
    """

    took_ms: Amount
    connect_ms: Amount = 0.0
    response: StatusResponse | None = None


class LeaderlessStatus(Struct, frozen=True, gc=False):
    """Substitute for the status of a member that requires a token, cannot issue one, and has no leader.

    The ID and the lack of a leader come from the member's metrics, which need no token.
    """

    took_ms: Amount
    member_id: Text
    is_learner: bool = False


class DataHashResult(Struct, frozen=True, gc=False):
    """etcd's response to a `HashKV` request, which hashes the key-value store."""

    hash: BoundedInt = 0
    compact_revision: Text = "0"
    header: ResponseHeader = ResponseHeader()


class DataHashResponse(Struct, frozen=True, gc=False):
    """A data hash response together with the requested revision, which etcd does not echo.

    A `revision` of 0 means that the latest revision was hashed. The response header then gives the actual revision.
    """

    revision: BoundedInt
    response: DataHashResult
    comparison: BoundedInt = 0


def parse[T](kind: type[T], text: str) -> T | None:
    """Decode JSON as the given type, or return None if it is invalid."""
    try:
        return msgspec.json.decode(text, type=kind)
    except DECODE_ERRORS:
        return None


class _AnyResponse(Struct, frozen=True, gc=False):
    header: ResponseHeader = ResponseHeader()


def sender_of(text: str) -> str:
    """Return the sender's member ID from a JSON response, or "" if the ID is missing."""
    return (parse(_AnyResponse, text) or _AnyResponse()).header.member_id.lstrip("0")


def split_url(url: str) -> tuple[str, str]:
    """Split a member's URL into its scheme and `host:port`. Both are "" if the URL is invalid.

    `urlsplit` cannot be used, because it rejects some URLs that etcd accepts, such as `http://[127.0.0.1]:2379`.
    """
    match = _URL.match(url)
    return ("", "") if match is None else (match[1].lower(), _BRACKETED_IPV4.sub(r"\1", match[2])[:MAX_TEXT])


def _host_of(url: str) -> str:
    return split_url(url)[1].rpartition(":")[0].strip("[]")


def is_count(text: str) -> bool:
    """Return whether the text is a non-negative integer that fits in an int64."""
    return _COUNT.fullmatch(text) is not None and int(text) <= MAX_INT64


def hexadecimal(member_id: str) -> str:
    """Convert a decimal ID to the hexadecimal form used by `etcdctl` and in metrics."""
    return f"{int(member_id):x}" if member_id.isdecimal() and len(member_id) <= 20 else member_id
