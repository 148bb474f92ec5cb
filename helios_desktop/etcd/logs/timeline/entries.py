"""What a line says about Raft, about its process and about its peers. Pure."""

import re
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from helios_desktop.etcd.logs.parse.line import LogLine
from helios_desktop.etcd.logs.parse.messages import FATAL_LEVELS, duration_ns


class Tag(Enum):
    """What a line says. `peer` and `term` are those of `LineEntry`."""

    OTHER = auto()
    START = auto()
    RAFT_START = auto()  # with the term from its disk
    FORCED = auto()
    PUBLISHED = auto()  # it has applied all that was committed before its start
    SHUTDOWN = auto()
    CRASH = auto()
    CONFIG = auto()
    FOLLOWER = auto()
    PRE_CANDIDATE = auto()
    CANDIDATE = auto()
    LEADER = auto()
    ELECTED = auto()  # it knows that `peer` leads
    LOST = auto()  # it no longer follows `peer`
    STEPPED_DOWN = auto()
    HIGHER_TERM = auto()  # from `peer`; the term is the one that it had before
    PRE_VOTE = auto()  # for `peer`
    VOTE = auto()
    GOT_VOTE = auto()  # from `peer`
    GOT_RESPONSE = auto()  # any other response of `peer` to its campaign
    REFUSED = auto()  # the vote that `peer` asked for
    ASKED = auto()  # `peer` for its vote
    HANDS_OVER = auto()  # to `peer`
    TAKES_OVER = auto()  # from `peer`
    LATE_HEARTBEAT = auto()
    SLOW_SYNC = auto()
    PEER_UP = auto()
    PEER_DOWN = auto()
    PROBE_FAILED = auto()
    ADDED = auto()  # `peer` to the member list
    PROMOTED = auto()
    REMOVED = auto()


@dataclass(slots=True)
class LineEntry:
    """A line with what it says. `own` is the id of the member that wrote it, "" if the line does not have it."""

    at_ns: int
    line: LogLine
    tag: Tag
    own: str = ""
    peer: str = ""
    term: int = 0


_MESSAGES: Final = {
    "starting an etcd server": Tag.START,
    "forcing restart member": Tag.FORCED,
    "published local member to cluster through raft": Tag.PUBLISHED,
    "received signal; shutting down": Tag.SHUTDOWN,
    "closing etcd server": Tag.SHUTDOWN,
    "data-dir used by this member must be removed": Tag.SHUTDOWN,
    "slow fdatasync": Tag.SLOW_SYNC,
    "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk": (
        Tag.LATE_HEARTBEAT
    ),
    "peer became active": Tag.PEER_UP,
    "established TCP streaming connection with remote peer": Tag.PEER_UP,
    "peer became inactive (message send to peer failed)": Tag.PEER_DOWN,
    "lost TCP streaming connection with remote peer": Tag.PEER_DOWN,
    "prober detected unhealthy status": Tag.PROBE_FAILED,
    "failed to reach the peer URL": Tag.PROBE_FAILED,
    "added member": Tag.ADDED,
    "promote member": Tag.PROMOTED,
    "removed member": Tag.REMOVED,
}
_PEER_FIELDS: Final = (
    *("peer-id", "remote-peer-id", "remote-member-id", "to"),
    *("added-peer-id", "promoted-member-id", "removed-remote-peer-id"),
)

_ID: Final = "[0-9a-f]{1,16}"
_PEER: Final = f"(?P<peer>{_ID})"
_TERM: Final = r"(?P<term>\d{1,19})"
_LOG: Final = r"\[logterm: [^\]]*\]"
_OWN: Final = re.compile(rf"(?:raft\.node: |newRaft )?({_ID}) ")
_PATTERNS: Final = tuple(
    (re.compile(pattern), tag)
    for pattern, tag in (
        (f"became follower at term {_TERM}", Tag.FOLLOWER),
        (f"became pre-candidate at term {_TERM}", Tag.PRE_CANDIDATE),
        (f"became candidate at term {_TERM}", Tag.CANDIDATE),
        (f"became leader at term {_TERM}", Tag.LEADER),
        (f"(?:elected leader|changed leader from {_ID} to) {_PEER} at term {_TERM}", Tag.ELECTED),
        (f"lost leader {_PEER} at term {_TERM}", Tag.LOST),
        (f"{_LOG} cast MsgVote for {_PEER} {_LOG} at term {_TERM}", Tag.VOTE),
        (f"{_LOG} cast MsgPreVote for {_PEER} {_LOG} at term {_TERM}", Tag.PRE_VOTE),
        (rf"{_LOG} (?:rejected|ignored) Msg\w+ from {_PEER} {_LOG} at term {_TERM}", Tag.REFUSED),
        (rf"{_LOG} sent Msg\w+ request to {_PEER} at term {_TERM}", Tag.ASKED),
        (f"received MsgVoteResp from {_PEER} at term {_TERM}", Tag.GOT_VOTE),
        (rf"received Msg\w+ (?:rejection )?from {_PEER} at term {_TERM}", Tag.GOT_RESPONSE),
        (rf"\[term: {_TERM}\] received a \w+ message with higher term from {_PEER}", Tag.HIGHER_TERM),
        (rf"\[term {_TERM}\] starts to transfer leadership to {_PEER}", Tag.HANDS_OVER),
        (rf"\[term {_TERM}\] received MsgTimeoutNow from {_PEER}", Tag.TAKES_OVER),
        ("stepped down to follower", Tag.STEPPED_DOWN),
        ("switched to configuration", Tag.CONFIG),
        (rf"\[peers: \[[^\]]*\], term: {_TERM}", Tag.RAFT_START),
    )
)
_IS_ID: Final = re.compile(_ID)
_GROUP: Final = re.compile(r"(voters|learners)=\(([\d ]*)\)")


def as_id(value: object) -> str:
    """Return the id of a member or a cluster without leading zeros, or "" if the value is none."""
    return value.lstrip("0") if isinstance(value, str) and _IS_ID.fullmatch(value) else ""


def read_entry(line: LogLine) -> LineEntry:
    """Return what the line says."""
    if own := _OWN.match(line.msg):
        for pattern, tag in _PATTERNS:
            if found := pattern.match(line.msg, own.end()):
                groups = found.groupdict()
                peer = groups.get("peer", "").lstrip("0")
                term = int(groups.get("term", 0))
                return LineEntry(line.at_ns, line, tag, own[1].lstrip("0"), peer, term)
    tag = Tag.CRASH if line.level in FATAL_LEVELS else _MESSAGES.get(line.msg, Tag.OTHER)
    peer = next((as_id(line.fields[name]) for name in _PEER_FIELDS if name in line.fields), "")
    return LineEntry(line.at_ns, line, tag, as_id(line.fields.get("local-member-id")), peer)


def heartbeat_pause_ns(entry: LineEntry) -> int:
    """Return how long a leader sent no heartbeat, by a line that says `LATE_HEARTBEAT`. It tolerates two intervals."""
    fields = entry.line.fields
    return duration_ns(fields.get("exceeded-duration")) + 2 * duration_ns(fields.get("heartbeat-interval"))


@dataclass(frozen=True, slots=True)
class MemberIds:
    """The ids in a member list."""

    voters: frozenset[str] = frozenset()
    learners: frozenset[str] = frozenset()

    @property
    def members(self) -> frozenset[str]:
        """The voters and the learners."""
        return self.voters | self.learners


def read_config(line: LogLine) -> MemberIds:
    """Return the member list of a line that says `CONFIG`. Raft writes these ids as decimal numbers."""
    groups = {
        name: frozenset(f"{int(number[:20]):x}" for number in numbers.split())
        for name, numbers in _GROUP.findall(line.msg)
    }
    return MemberIds(groups.get("voters", frozenset()), groups.get("learners", frozenset()))
