"""Which of etcd's log messages are kept, with which fields, and which of them come in floods. Pure.

The texts are those of etcd 3.4 to 3.6. Lines of the levels in `SEVERE` are kept whatever their message is.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Final

Fields = Mapping[str, Any]
Rank = Callable[[Fields], tuple[object, float]]
"""Returns what lines must have in common to be merged, and how bad this one is."""

FATAL_LEVELS: Final = frozenset({"panic", "fatal"})
SEVERE: Final = FATAL_LEVELS | {"error", "dpanic"}
LARGE_RESPONSE_BYTES: Final = 1_000_000

_UNIT_NS: Final = {"ns": 1, "µs": 1e3, "us": 1e3, "ms": 1e6, "s": 1e9, "m": 60e9, "h": 3600e9}
_DURATION: Final = re.compile(r"(\d{1,9}(?:\.\d{1,9})?)(ns|µs|us|ms|s|m|h)")


def duration_ns(text: object) -> int:
    """Return a duration in Go's notation, such as "1m2.5s", in nanoseconds; 0 if it is none."""
    return round(sum(float(amount) * _UNIT_NS[unit] for amount, unit in _DURATION.findall(str(text)[:40])))


def rough_duration_ns(duration: Any) -> float:
    """Return about the same as `duration_ns`, but faster for the unit that floods have."""
    try:
        return float(duration[:-2]) * 1e6 if duration[-2:] == "ms" else duration_ns(duration)
    except (TypeError, ValueError, KeyError):
        return 0


@dataclass(frozen=True, slots=True, eq=False)
class LineKind:
    """Lines with one message, or with messages that differ only in ids and numbers.

    Attributes:
        rank: Groups and ranks the lines of a flood, whose lines of one second are merged; None for other kinds.
    """

    rank: Rank | None = None


def _flood(*same: str, worst: str = "") -> LineKind:
    names = ("local-member-id", *same)

    def rank(fields: Fields) -> tuple[object, float]:
        return tuple(map(fields.get, names)), rough_duration_ns(fields.get(worst)) if worst else 0

    return LineKind(rank)


def _client(address: object) -> str:
    return str(address).rpartition(":")[0]


def _rank_request(fields: Fields) -> tuple[object, float]:
    # Large responses are kept per client, so that a small request that waited longer does not hide them.
    size = fields.get("response size", 0)
    if isinstance(size, int) and size >= LARGE_RESPONSE_BYTES:
        return (_client(fields.get("remote")),), size
    return fields.get("response type"), rough_duration_ns(fields.get("time spent"))


def _rank_rejection(fields: Fields) -> tuple[object, float]:
    # The digits are left out, since an error can contain a port or the time.
    return (_client(fields.get("remote-addr")), re.sub(r"\d+", "", str(fields.get("error"))[:200])), 0


_EVENTS: Final = """
starting an etcd server
starting etcd server
starting local member
restarting local member
forcing restart member
discarding uncommitted WAL entries
server has been already initialized
server has already been initialized
No snapshot found. Recovering WAL from scratch!
recovered v2 store from snapshot
recovered v3 backend from snapshot
recovered/added member from store
now serving peer/client/metrics
published local member to cluster through raft
ready to serve client requests
enabled backend quota
enabled backend quota with default value
db file is flocked by another process, or taking too long
failed to start etcd
failed to verify flags
failed to get cluster response
failed to find [SNAPSHOT-INDEX].snap.db
failed to read a snap file
snap file is corrupt
repaired
failed to repair
received signal; shutting down
closing etcd server
closed etcd server
server error
data-dir used by this member must be removed
added member
removed member
updated member
promote member
added remote peer
removed remote peer
applied a configuration change through raft
set initial cluster version
set cluster version from store
updated cluster version
cluster version is updated
leadership transfer starting
leadership transfer finished
leadership transfer failed
skipped leadership transfer; local server is not leader
skipped leadership transfer for single voting member cluster
peer became active
peer became inactive (message send to peer failed)
applying snapshot
applied snapshot
sending database snapshot
sent database snapshot
receiving database snapshot
failed to send database snapshot
alarm raised
alarm disarmed
defragmenting
finished defragmenting directory
failed to defragment
found hash mismatch
same compact revision then hashes must match
80% of file descriptors are used
"""

MESSAGES: Final[Mapping[str, LineKind]] = {
    **{message: LineKind() for message in _EVENTS.strip().splitlines()},
    "request stats": LineKind(_rank_request),
    "apply request took too long": _flood("prefix", worst="took"),
    "failed to apply request": _flood("error"),
    "slow fdatasync": _flood(worst="took"),
    "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk": _flood(
        "to", worst="exceeded-duration"
    ),
    "waiting for ReadIndex response took too long, retrying": _flood(),
    "timed out waiting for read index response (local node might have slow network)": _flood(),
    "message exceeded backend quota; raising alarm": _flood(),
    "serving /health false due to an alarm": _flood("alarm"),
    "serving /health false; no leader": _flood(),
    "failed to get file descriptor usage": _flood(),
    "compact tree index": _flood(),
    "finished scheduled compaction": _flood(worst="took"),
    "failed to publish local member to cluster through raft": _flood(),
    "established TCP streaming connection with remote peer": _flood("remote-peer-id", "stream-reader-type"),
    "lost TCP streaming connection with remote peer": _flood("remote-peer-id", "stream-reader-type"),
    "prober detected unhealthy status": _flood("remote-peer-id", worst="rtt"),
    "prober found high clock drift": _flood("remote-peer-id", worst="clock-drift"),
    "failed to reach the peer URL": _flood("remote-member-id"),
    "leader found higher-versioned member": _flood("remote-member-id"),
    "dropped Raft message since sending buffer is full (overloaded network)": _flood("remote-peer-id"),
    "dropped Raft message since receiving buffer is full (overloaded network)": _flood("remote-peer-id"),
    "dropped internal Raft message since sending buffer is full": _flood("remote-peer-id"),
    "dropped internal Raft message since sending buffer is full (overloaded network)": _flood("remote-peer-id"),
    "dropped internal Raft message since receiving buffer is full (overloaded network)": _flood("remote-peer-id"),
    "rejected connection": LineKind(_rank_rejection),
    "rejected connection on client endpoint": LineKind(_rank_rejection),
    "rejected connection on peer endpoint": LineKind(_rank_rejection),
    "rejected stream from remote peer because it was removed": _flood("remote-peer-id-from"),
    "rejected Raft message from removed member": _flood("removed-member-id"),
    "failed to find remote peer in cluster": _flood("remote-peer-id-from"),
    "cluster ID mismatch": _flood(),
    "request cluster ID mismatch": _flood("remote-peer-cluster-id"),
    "request sent was ignored due to cluster ID mismatch": _flood("remote-peer-id"),
    "request sent was ignored by remote peer due to cluster ID mismatch": _flood("remote-peer-id"),
    "request sent was ignored by remote peer due to server version incompatibility": _flood("remote-peer-id"),
}

CAMPAIGN: Final = LineKind(lambda fields: (fields["msg"], 0))
"""A member repeats these messages for as long as it is cut off."""
ROLE: Final = LineKind()
"""These messages end a campaign."""
_OTHER_ERROR: Final = LineKind(lambda fields: (fields["msg"], 0))
_OPEN_FILES: Final = _flood()
_FATAL: Final = LineKind()

_ID: Final = "[0-9a-f][0-9a-f]{0,15}+"  # `re` skips an alternative at once if it begins with another character
_PATTERNS: Final = (
    (rf"{_ID} became (?:leader|follower) at term ", ROLE),
    (rf"{_ID} (?:became (?:pre-)?candidate|is starting a new election) at term ", CAMPAIGN),
    (rf"raft\.node: {_ID} (?:elected|changed|lost) leader ", LineKind()),
    (rf"newRaft {_ID} ", LineKind()),
    (rf"{_ID} switched to configuration ", LineKind()),
    (rf"{_ID} stepped down to follower ", LineKind()),
    (rf"{_ID} \[term \d+\] (?:received MsgTimeoutNow|starts to transfer leadership) ", LineKind()),
    (rf"{_ID} \[term: \d+\] received a \w+ message with higher term ", LineKind()),
    (rf"{_ID} \[logterm: [^\]]*\] (?:cast|rejected|ignored) Msg", _flood("msg")),
    (rf"{_ID} \[logterm: [^\]]*\] sent Msg", _flood("msg")),
    (rf"{_ID} received Msg(?:Pre)?VoteResp ", _flood("msg")),
    (rf"{_ID} no leader at term ", _flood("msg")),
)
_ANY_PATTERN: Final = re.compile("|".join(f"{pattern}()" for pattern, _ in _PATTERNS))

FIELDS: Final = frozenset(
    """
    error took expected-duration exceeded-duration heartbeat-interval election-timeout timeout rtt clock-drift
    name etcd-version local-server-version local-member-version remote-member-version cluster-version
    data-dir path member-initialized force-new-cluster initial-cluster initial-cluster-state pre-vote signal
    quota-backend-bytes quota-size-bytes auto-compaction-mode auto-compaction-retention
    initial-advertise-peer-urls advertise-peer-urls advertise-client-urls local-member-attributes address
    cluster-id local-member-cluster-id remote-peer-cluster-id local-member-id from to peer-id remote-peer-id
    remote-member-id remote-peer-id-from remote-peer-urls remote-peer-active removed-member-id
    added-peer-id added-peer-peer-urls added-peer-is-learner promoted-member-id removed-remote-peer-id
    recovered-remote-peer-id recovered-remote-peer-urls recovered-remote-peer-is-learner
    updated-remote-peer-id updated-remote-peer-urls raft-conf-change raft-conf-change-node-id
    current-leader-member-id transferee-member-id old-leader-member-id new-leader-member-id
    stream-reader-type stream-writer-type message-type remote-addr remote prefix alarm limit used
    commit-index snapshot-index snapshot-file-path revision compact-revision follower-peer-id
    current-db-size-bytes current-db-size-in-use-bytes current-db-size-bytes-diff
    """.split()  # noqa: SIM905 - a list would take a line per name
) | {"time spent", "response type", "request count", "request size", "response count", "response size"}
"""No other field is kept. Never add a field that can contain a key, a value, a user or a token."""


def kind_of(message: str, level: str) -> LineKind | None:
    """Return the kind of a line, or None if it is not kept."""
    if level in SEVERE and level != "error":
        return _FATAL
    if kind := known_kind(message):
        return kind
    if "too many open files" in message:
        return _OPEN_FILES
    return _OTHER_ERROR if level == "error" else None


def known_kind(message: str) -> LineKind | None:
    """Return the kind of a message that is listed here, whatever its level."""
    if kind := MESSAGES.get(message):
        return kind
    if found := _ANY_PATTERN.match(message):
        return _PATTERNS[(found.lastindex or 0) - 1][1]
    return None
