"""Translates etcd's lines that are not JSON into the messages and fields of those that are. Pure."""

import re
from typing import Any, Final

import msgspec

_CONSOLE: Final = re.compile(
    r"(?P<ts>\d{4}-\d\d-\d\dT[\d:.]+(?:Z|[+-][\d:]+))\t(?P<level>[a-z]+)\t(?:(?P<logger>[\w.-]+)\t)?"
    r"(?P<caller>\S+:\d+)\t(?P<msg>[^\t]*)(?:\t(?P<fields>.*))?"
)
_OLD: Final = re.compile(
    r"(?:raft(\d{4}/\d\d/\d\d \d\d:\d\d:\d\d) (?:([A-Z])[A-Z]+: )?"
    r"|(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{6}) ([A-Z]) \| ([\w/.]+): )"
)
_WHOLE_FIELDS: Final = re.compile(r'\{(?:"[^"]*+":(?:"(?:[^"\\]++|\\.)*"|\[[^\]]*+\]|[\w.]++),)+')
_PEER_FAILURE: Final = re.compile(r"failed to (?:dial|read|write|heartbeat|post) ([0-9a-f]{1,16}) on ")
_OLD_FATAL: Final = re.compile(
    r"read wal error \(|open wal error: |walpb: crc mismatch|recovering backend from snapshot error: "
    r"|member [0-9a-f]{1,16} has already been bootstrapped|tocommit\(\d+\) is out of range"
)
_LEVELS: Final = {"C": "fatal", "F": "fatal", "E": "error", "W": "warn", "D": "debug"}

# A name in angle brackets is a field.
_OLD_MESSAGES: Final = {
    "etcd Version: <etcd-version>": "starting an etcd server",
    "name = <name>": "starting an etcd server",
    "data dir = <data-dir>": "starting an etcd server",
    "heartbeat = <heartbeat-interval>": "starting an etcd server",
    "election = <election-timeout>": "starting an etcd server",
    "initial advertise peer URLs = <initial-advertise-peer-urls>": "starting an etcd server",
    "initial cluster = <initial-cluster>": "starting an etcd server",
    "starting member <local-member-id> in cluster <cluster-id>": "starting local member",
    "restarting member <local-member-id> in cluster <cluster-id> at <>": "restarting local member",
    "forcing restart of member <local-member-id> in cluster <cluster-id> at <>": "forcing restart member",
    "published <local-member-attributes> to cluster <cluster-id>": "published local member to cluster through raft",
    "publish error: <error>": "failed to publish local member to cluster through raft",
    "ready to serve client requests": "ready to serve client requests",
    "received <signal> signal, shutting down...": "received signal; shutting down",
    "the data-dir used by this member must be removed.": "data-dir used by this member must be removed",
    "added member <recovered-remote-peer-id> [<recovered-remote-peer-urls>] to cluster <cluster-id> from store": (
        "recovered/added member from store"
    ),
    "added member <added-peer-id> [<added-peer-peer-urls>] to cluster <cluster-id>": "added member",
    "removed member <removed-remote-peer-id> from cluster <cluster-id>": "removed member",
    "promote member <promoted-member-id> in cluster <cluster-id>": "promote member",
    "<local-member-id> starts leadership transfer from <current-leader-member-id> to <transferee-member-id>": (
        "leadership transfer starting"
    ),
    "<local-member-id> finished leadership transfer from <old-leader-member-id> to <new-leader-member-id> (<>": (
        "leadership transfer finished"
    ),
    "peer <peer-id> became active": "peer became active",
    "failed to reach the peerURL(<address>) of member <remote-member-id> <error>": "failed to reach the peer URL",
    "failed to find member <remote-peer-id-from> in cluster <cluster-id>": "failed to find remote peer in cluster",
    "lost the TCP streaming connection with peer <remote-peer-id> (<stream-reader-type> reader)": (
        "lost TCP streaming connection with remote peer"
    ),
    "established a TCP streaming connection with peer <remote-peer-id> (<stream-reader-type> reader)": (
        "established TCP streaming connection with remote peer"
    ),
    "health check for peer <remote-peer-id> could not connect: <error>": "prober detected unhealthy status",
    "the clock difference against peer <remote-peer-id> is too high [<clock-drift> <>": "prober found high clock drift",
    "request cluster ID mismatch (got <remote-peer-cluster-id> want <local-member-cluster-id>)": (
        "request cluster ID mismatch"
    ),
    "request sent was ignored (cluster ID mismatch: <>[<remote-peer-id>]=<remote-peer-cluster-id>, "
    "local=<local-member-cluster-id>)": "request sent was ignored due to cluster ID mismatch",
    "/health error; no leader <>": "serving /health false; no leader",
    "/health error due to <alarm>": "serving /health false due to an alarm",
    'rejected connection from "<remote-addr>" (error "<error>", ServerName<>': "rejected connection",
    "failed to send out heartbeat on time (exceeded the <heartbeat-interval> timeout for <exceeded-duration>, "
    "to <to>)": (
        "leader failed to send out heartbeat on time; took too long, leader is overloaded likely from slow disk"
    ),
    "sync duration of <took>, expected less than <expected-duration>": "slow fdatasync",
    '<prefix>request "<request>" with result "<response>" took too long (<took>) to execute': (
        "apply request took too long"
    ),
    "failed to apply request <> to execute, err is <error>": "failed to apply request",
    "applying raft message exceeded backend quota": "message exceeded backend quota; raising alarm",
    "alarm <alarm> raised by peer <from>": "alarm raised",
    "alarm disarmed <>alarm:<alarm> <>": "alarm disarmed",
    "starting to defragment the storage backend...": "defragmenting",
    "finished defragmenting the storage backend": "finished defragmenting directory",
    "finished scheduled compaction at <compact-revision> (took <took>)": "finished scheduled compaction",
}


def _compiled(template: str) -> tuple[re.Pattern[str], list[str]]:
    first, *parts = re.split("<([a-z-]*)>", template)
    names = parts[::2]
    texts = parts[1::2]
    # A field ends where the next text first occurs. That is never tried again, so the time is linear.
    fields = "".join(f"(?>(.*?){re.escape(text)})" if text else "(.*)" for text in texts)
    return re.compile(re.escape(first) + fields), names


_TRANSLATIONS: Final = tuple((*_compiled(template), message) for template, message in _OLD_MESSAGES.items())


def console_fields(text: str) -> dict[str, Any] | None:
    """Return the fields of a line of `--log-format=console`, or None if it is none. Raises `ValueError`."""
    if not (found := _CONSOLE.match(text)):
        return None
    fields: dict[str, Any] = found.groupdict("")
    return msgspec.json.decode(fields.pop("fields") or "{}", type=dict[str, Any]) | fields


def cut_fields(text: str) -> dict[str, Any]:
    """Return the whole fields of a line of JSON that a pager has cut at the edge of the screen. Raises `ValueError`."""
    found = _WHOLE_FIELDS.match(text)
    if found is None:
        raise ValueError
    fields = msgspec.json.decode(f"{found[0][:-1]}}}", type=dict[str, Any])
    # A part of any other message can end within an id or a term.
    if fields.get("level") in {"fatal", "panic"} and text.startswith('"msg":"', found.end()):
        fields["msg"] = text[found.end() :].removeprefix('"msg":"').removesuffix(">").rstrip('"') + "…"
    return fields


def old_fields(text: str) -> dict[str, Any] | None:
    """Return the fields of a line in the text format of etcd 3.4 and earlier, or None if it is none.

    Its `ts` has no time zone. For a line of Raft, it has only whole seconds.
    """
    if not (match := _OLD.match(text)):
        return None
    raft_time, raft_level, time, level, package = match.groups("")

    # The texts about authentication contain users and tokens.
    if package == "auth" and not text.endswith(" cryptographically signed"):
        message = "authentication"
    else:
        message = text[match.end() :].rstrip()

    fields = {"level": _LEVELS.get(level or raft_level, "info"), "ts": time or raft_time.replace("/", "-")}
    fields |= {"caller": f"{package or 'raft'}/", "msg": message}
    if raft_time or package == "raft":
        return fields
    return fields | (_translated(message) or {})


def journal_fields(text: str) -> dict[str, Any] | None:
    """Return the fields of a line of etcd 3.4 whose time and level are the journal's, or None if it does not matter."""
    if _OLD_FATAL.match(text):
        return {"level": "fatal", "caller": "etcdserver/", "msg": text}
    fields = _translated(text)
    return None if fields is None else fields | {"level": "info"}


def _translated(message: str) -> dict[str, Any] | None:
    """Return today's `msg` and fields for a message of the text format, or None if it does not matter."""
    if found := _PEER_FAILURE.match(message):
        # "peer became inactive" follows on a line of its own, without this reason.
        return {"msg": "peer became inactive (message send to peer failed)", "peer-id": found[1], "error": message}
    for pattern, names, today in _TRANSLATIONS:
        if found := pattern.fullmatch(message):
            values = (value.replace('\\"', '"') for value in found.groups())
            return dict(zip(names, values, strict=True), msg=today)
    return None
