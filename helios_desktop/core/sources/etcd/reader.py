"""Reads etcd's responses. Pure.

etcd reports members by number. Their names are in the member list, which is the context of the later responses. Numbers
arrive as strings, and fields that are 0, false or empty are missing.
"""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Annotated, Final, TypeVar

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.model.json_codec import DECODE_ERRORS
from helios_desktop.core.model.messages import (
    LAST_TIME_S,
    MAX_INT64,
    MAX_MEMBERS,
    MAX_TEXT,
    Alarm,
    BoundedInt,
    Certificate,
    DataHash,
    Malformed,
    PolledBody,
    Status,
    StatusIndices,
    StatusPeer,
    Text,
)
from helios_desktop.core.sources.etcd.metrics import read_metrics, silent_members, storage_of
from helios_desktop.core.sources.reader import Reader

STATUS: Final = "POST /v3/maintenance/status"
MEMBER_LIST: Final = "POST /v3/cluster/member/list"
METRICS: Final = "GET /metrics"
DATA_HASH: Final = "POST /v3/maintenance/hashkv"
CERTIFICATE: Final = "TLS certificate"
"""Not a request: a handshake shows until when the certificate is valid, in seconds since the epoch."""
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

    node_id: what this program calls it; "" as etcd sends the list, and set by `MemberList.identified`
    """

    id: Text = msgspec.field(name="ID", default="0")
    name: str = ""
    client_urls: tuple[str, ...] = msgspec.field(name="clientURLs", default=())
    peer_urls: tuple[str, ...] = msgspec.field(name="peerURLs", default=())
    is_learner: bool = msgspec.field(name="isLearner", default=False)
    node_id: Text = ""

    @property
    def is_started(self) -> bool:
        """Whether it has ever been started. With `--name ""`, it has no name even then."""
        return bool(self.name or self.client_urls)


class MemberList(Struct, frozen=True, gc=False):
    """The response to `MEMBER_LIST`."""

    header: ResponseHeader = ResponseHeader()
    members: Annotated[tuple[Member, ...], Meta(max_length=MAX_MEMBERS)] = ()

    def names(self) -> Mapping[str, str]:
        """Return the name of each member by its id; without a unique name, the id as `etcdctl` prints it."""
        count = Counter(member.name for member in self.members)
        usable = {name for name, times in count.items() if times == 1 and 0 < len(name) <= MAX_TEXT}
        return {
            member.id: member.node_id or (member.name if member.name in usable else _hexadecimal(member.id))
            for member in self.members
        }

    def identified(self, before: "MemberList") -> "MemberList":
        """Return the list with the `node_id` of each member, which stays the same while its name does.

        Otherwise, a leader would become another node as soon as a member with the same name is added or removed.
        """
        kept = {
            member.id: known.node_id
            for member in self.members
            for known in before.members
            if known.node_id and (known.id, known.name) == (member.id, member.name)
        }
        names, taken = self.names(), set(kept.values())
        return replace(
            self,
            members=tuple(
                replace(
                    member,
                    node_id=kept.get(member.id)
                    or (_hexadecimal(member.id) if names[member.id] in taken else names[member.id]),
                )
                for member in self.members
            ),
        )


class MemberStatus(Struct, frozen=True, gc=False, rename="camel"):
    """The response to `STATUS`. `leader` is "0" if the member knows no leader, and `errors` also has the alarms."""

    header: ResponseHeader = ResponseHeader()
    leader: Text = "0"
    raft_term: str = "0"
    raft_index: str = "0"
    raft_applied_index: str = "0"
    is_learner: bool = False
    errors: tuple[str, ...] = ()
    db_size: str = "0"

    def __post_init__(self) -> None:
        counts = (self.raft_term, self.raft_index, self.raft_applied_index, self.db_size, self.header.revision)
        if not all(map(_is_count, counts)):
            raise ValueError("not a count")  # msgspec turns it into a `ValidationError`

    @property
    def claims_leadership(self) -> bool:
        """Whether the member reports that it is the leader."""
        return self.leader == self.header.member_id != "0"

    @property
    def state(self) -> str:
        """The role of the member. etcd does not report candidates, but a voter without a leader starts elections."""
        if self.is_learner:
            return "learner"
        if self.leader == "0":
            return "candidate"
        return "leader" if self.claims_leadership else "follower"


class DataHashResult(Struct, frozen=True, gc=False):
    """The response to `DATA_HASH`."""

    hash: BoundedInt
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


def split_url(url: str) -> tuple[str, str]:
    """Return the scheme of a member's URL, and its `host:port`; both are "" if it is not a URL.

    `urlsplit` rejects URLs that etcd accepts, such as `http://[127.0.0.1]:2379`.
    """
    match = _URL.match(url)
    return ("", "") if match is None else (match[1].lower(), _BRACKETED_IPV4.sub(r"\1", match[2])[:MAX_TEXT])


def _is_count(text: str) -> bool:
    return _COUNT.fullmatch(text) is not None and int(text) <= MAX_INT64


def _hexadecimal(member_id: str) -> str:
    return f"{int(member_id):x}" if member_id.isdecimal() and len(member_id) <= 20 else member_id


def _read_member_list(text: str, context: str) -> tuple[PolledBody | None, str]:
    listed = parse(MemberList, text)
    if listed is None:
        return None, context
    before = parse(MemberList, context) or MemberList()
    return None, msgspec.json.encode(listed.identified(before)).decode()


def _read_certificate(text: str, context: str) -> tuple[PolledBody | None, str]:
    is_time = _is_count(text) and int(text) <= LAST_TIME_S
    return Certificate(int(text)) if is_time else Malformed("not the time of a certificate", text), context


def _read_data_hash(text: str, context: str) -> tuple[PolledBody | None, str]:
    found = parse(DataHashResponse, text)
    revision = None if found is None else found.revision or parse(int, found.response.header.revision)
    if found is None or revision is None or not 0 < revision < 2**63:
        return Malformed("not a hash of etcd", text), context
    return DataHash(str(found.response.hash), revision, found.response.compact_revision, found.comparison), context


def _read_metrics(text: str, context: str) -> tuple[PolledBody | None, str]:
    try:
        metrics = read_metrics(text)
    except ValueError:
        return Malformed("not the metrics of etcd", text), context
    silent, listed = silent_members(metrics), parse(MemberList, context) if context else None
    names = {} if listed is None or not silent else listed.names()
    peers = tuple(name for member_id, name in names.items() if _hexadecimal(member_id) in silent)
    return replace(storage_of(metrics), silent_peers=peers), context


def _read_status(text: str, context: str) -> tuple[PolledBody | None, str]:
    status = parse(MemberStatus, text)
    if status is None or not status.header.member_id.strip("0"):
        return Malformed("not a status of etcd", text), context
    listed = parse(MemberList, context) if context else None
    members = () if listed is None else listed.members
    names = {} if listed is None else listed.names()
    own, leader = status.header.member_id, status.leader
    if listed is not None and not any(member.id == own and member.is_started for member in members):
        return None, ""  # a member that responds was started, so this list is older
    index = int(status.raft_index)
    body = Status(
        node_id=names.get(own) or _hexadecimal(own),
        state=status.state,
        term=int(status.raft_term),
        commit_index=index,
        last_applied=int(status.raft_applied_index),
        leader="" if leader == "0" else names.get(leader) or _hexadecimal(leader),
        peers=None if listed is None else tuple(_peer(one, names) for one in members if one.id != own),
        # The end of the log is unknown. Otherwise, an idle cluster would look stalled.
        indices=StatusIndices(last_log=index),
        alarms=tuple(_alarms(status.errors, names)),
        cluster_id=_hexadecimal(status.header.cluster_id),
        revision=int(status.header.revision),
    )
    return body, context


def _alarms(errors: tuple[str, ...], names: Mapping[str, str]) -> Iterator[Alarm]:
    for error in errors:
        if match := _ALARM.search(error):
            member_id = match[1] or ""
            yield Alarm(_ALARMS.get(match[2], match[2].lower()), names.get(member_id) or _hexadecimal(member_id))


def _peer(member: Member, names: Mapping[str, str]) -> StatusPeer:
    return StatusPeer(
        names[member.id],
        _address(member),
        is_learner=member.is_learner,
        member_id=_hexadecimal(member.id),
        is_started=member.is_started,
    )


def _address(member: Member) -> str:
    """Return the host and port of a member for the user: where it serves clients, otherwise its peers."""
    return next((split_url(url)[1] for url in (*member.client_urls, *member.peer_urls)), "")


READERS: Final[Mapping[str, Reader]] = {
    STATUS: _read_status,
    MEMBER_LIST: _read_member_list,
    METRICS: _read_metrics,
    CERTIFICATE: _read_certificate,
    DATA_HASH: _read_data_hash,
}
