"""Why the processes of a member have failed, according to its own log. Pure."""

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from helios_desktop.etcd.logs.parse.line import LogLine
from helios_desktop.etcd.logs.parse.messages import FATAL_LEVELS
from helios_protocol.timestamps import NS

STARTING: Final = "starting an etcd server"
_READY: Final = frozenset({"published local member to cluster through raft", "ready to serve client requests"})
NOT_JOINED: Final = "failed to publish local member to cluster through raft"
_START_ERRORS: Final = frozenset({"discovery failed", "failed to start etcd", "failed to verify flags"})
"""These can come before `STARTING`, for example if a port is in use."""
_LAST_WORDS: Final = _START_ERRORS | {"server error"}
"""After these, the process ends, whatever their level."""
_BAD_ADDRESS: Final = "unexpected fault address"
"""The database is mapped into memory, so a file that is too short leads to this. So can a bug."""
_PEER_FIELDS: Final = ("remote-peer-id", "remote-member-id")
_YOUNG_NS: Final = 3 * NS
"""A process that has logged for less time may be about to fail like the one before it."""
_MAX_QUOTE: Final = 160

_FATAL_REASONS: Final = tuple(
    (cause, re.compile(pattern), meaning)
    for cause, pattern, meaning in (
        # This comes first: a full disk can be the error of any other message.
        ("full_disk", "no space left on device|disk quota exceeded", "cannot write to its disk"),
        # So can these, which say nothing about the content of a file.
        (
            "does_not_start",
            (
                "permission denied|not permitted|read-only file|too many open files|allocate memory|locked|timeout"
                "|input/output error"
            ),
            "fails during startup",
        ),
        ("removed_member", "permanently removed from the cluster", "was removed from the cluster"),
        (
            "emptied_folder",
            r"tocommit\(\d+\) is out of range|has already been bootstrapped",
            "is missing data that it had before",
        ),
        (
            "damaged_wal",
            (
                r"(?<![\w./])wal(?:pb)?: |max entry size limit exceeded|failed to (?:read|repair) WAL"
                r"|snap: (?:crc mismatch|empty snapshot)|unexpected block type|cannot use none as id"
                r"|state\.commit \d+ is out of range"
            ),
            "cannot read its WAL",
        ),
        (
            "damaged_database",
            (
                r"failed to open database: (?:invalid database|checksum error|file size too small)"
                r"|(?:failed to recover v3|recovering) backend from snapshot|of the backend is missing"
                r"|does not match with snapshot|freepages: failed|invalid freelist page|invalid page type"
                r"|[Pp]age expected to be|page \d+ already freed|failed to unmarshal mvccpb|failed to find a bucket"
                f"|{_BAD_ADDRESS}"
            ),
            "cannot read its database",
        ),
        ("does_not_start", "", "fails during startup"),
    )
)
_WAITING_REASONS: Final = (
    ("wrong_cluster_id", re.compile("cluster ID mismatch"), "has a different cluster ID from its peers"),
    (
        "rejected_certificate",
        re.compile(r"x509: [a-zA-Z ]*[a-z]|tls: [a-z ]*certificate[a-z ]*"),
        "fails the TLS handshake with its peers",
    ),
)


class StartFailure(NamedTuple):
    """Why one process has ended, or has not joined the cluster.

    Attributes:
        cause: The name of a rule.
        meaning: What that says about the member, without a subject.
        quote: The words of the log that show it.
        lines: The lines that show the failure, the best first.
    """

    cause: str
    meaning: str
    quote: str
    lines: tuple[LogLine, ...]
    is_probable: bool = False

    def text(self, member: str) -> str:
        """Return the sentence for a finding."""
        return f"{member} {self.meaning}. Its log says: “{self.quote}”."


def split_by_process(lines: Sequence[LogLine]) -> Iterator[Sequence[LogLine]]:
    """Yield the lines of each process of one member. The first one can lack its start."""
    first = 0
    is_past_start = False
    for number, line in enumerate(lines):
        is_new_process = line.msg == STARTING or (is_past_start and line.msg in _START_ERRORS)
        if is_new_process and number > first:
            yield lines[first:number]
            first = number
            is_past_start = False
        if line.msg in _READY or line.level in FATAL_LEVELS:
            is_past_start = True
    if lines:
        yield lines[first:]


def find_ready(process: Sequence[LogLine]) -> LogLine | None:
    """Return the line with which a process has joined the cluster."""
    return next((line for line in process if line.msg in _READY), None)


def find_failure(process: Sequence[LogLine]) -> StartFailure | None:
    """Return why a process has failed; None if its lines do not show that."""
    has_joined = find_ready(process) is not None
    fatal_lines = [line for line in process if line.level in FATAL_LEVELS or line.msg in _LAST_WORDS]
    has_start = process[0].msg == STARTING or any(line.msg in _START_ERRORS for line in fatal_lines)
    is_starting = has_start and not has_joined

    for cause, pattern, meaning in _FATAL_REASONS:
        for line in fatal_lines:
            if pattern.search(_words(line)):
                is_probable = _BAD_ADDRESS in line.msg
                # A member that is removed while it runs ends as it should, and one that crashes may start again.
                if not is_starting and (is_probable or cause in {"removed_member", "does_not_start"}):
                    return None
                return StartFailure(cause, meaning, _quote(line), (line,), is_probable)
    return None if has_joined else _find_why_it_waits(process)


def is_outlived(failure: StartFailure, process: Sequence[LogLine]) -> bool:
    """Return whether the member worked after a fatal error. Then the start of its next process is missing."""
    error = failure.lines[0]
    if error.level not in FATAL_LEVELS:
        return False
    later_lines = (line for line in process if line.at_ns > error.at_ns + _YOUNG_NS)
    return any(line.level == "info" and not line.msg.startswith("server has ") for line in later_lines)


def last_failure(lines: Sequence[LogLine]) -> tuple[StartFailure | None, Sequence[LogLine]]:
    """Return why a member does not run at the end of its log, and the lines of the process that shows it."""
    if not lines:
        return None, ()

    *earlier, last = split_by_process(lines)
    failure = find_failure(last)
    is_young = last[-1].at_ns - last[0].at_ns < _YOUNG_NS
    if failure is None and earlier and is_young and find_ready(last) is None:
        return find_failure(earlier[-1]), earlier[-1]
    return failure, last


def _words(line: LogLine) -> str:
    error = line.fields.get("error")
    if not error:
        return line.msg
    if line.msg in _LAST_WORDS:
        return str(error)  # etcd calls each error at its start a failure of discovery
    return f"{line.msg}: {error}"


def _quote(line: LogLine) -> str:
    words = _words(line).replace("{", "(").replace("}", ")")
    half = _MAX_QUOTE // 2
    return words if len(words) <= _MAX_QUOTE else f"{words[:half]}…{words[-half:]}"


def _find_why_it_waits(process: Sequence[LogLine]) -> StartFailure | None:
    """Return why a running process does not join the cluster.

    The peers of such a member log the same errors, but they have joined, or have the error with only one peer.
    """
    join_attempts = [line for line in process if line.msg == NOT_JOINED]
    if not join_attempts:
        return None

    for cause, pattern, meaning in _WAITING_REASONS:
        by_peer = {}
        for line in process:
            for field in _PEER_FIELDS:
                if field in line.fields and (match := pattern.search(_words(line))):
                    by_peer[line.fields[field]] = match[0], line
        if by_peer:
            quotes, lines = zip(*list(by_peer.values())[:2], strict=True)
            return StartFailure(cause, meaning, quotes[0], (*lines, join_attempts[0]), is_probable=len(lines) < 2)
    return None
