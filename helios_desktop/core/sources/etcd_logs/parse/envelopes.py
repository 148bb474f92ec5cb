"""Takes etcd's output out of what journald, syslog, a container runtime or k0s has put around it. Pure."""

import re
from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import Final

import msgspec

MAX_LINE: Final = 256 * 1024
"""A longer line is cut off."""
JSON_START: Final = '{"level":'
_MAX_SPLIT_LINES: Final = 64

Unwrapped = tuple[str, str, str, str]
"""The host, the program and the time, each "" if the envelope does not have it; and the text."""

_CLOCK: Final = r"\d\d:\d\d:\d\d(?:[.,]\d{1,9})?"
_ENVELOPE: Final = re.compile(
    # kubectl logs --prefix; docker compose, talosctl and grep
    r'(?:\[pod/([\w.-]{1,253})/[\w.-]{1,63}\] |([\w.-]{1,253}+)(?: +\| |: ?(?=\{"level")))?'
    # ISO 8601, and journalctl's short, short-full and short-unix
    rf"(?:(\d{{4}}-\d\d-\d\dT{_CLOCK}(?:Z|[+-]\d\d:?\d\d)|\S{{2,8}} +\d\d? {_CLOCK}"
    rf"|\w{{3}} \d{{4}}-\d\d-\d\d {_CLOCK} \S{{1,6}}|\d{{10}}\.\d{{6}}) "
    # the container runtime, or syslog
    r"(?:std(?:out|err) ([FP]) ?|(?!fatal error)([\w.-]{1,253}) ([^\s:\[]{1,64})(?:\[\d+\])?: )?)?"
)
_K0S: Final = re.compile(r'time="[^"]{0,40}" level=\w+ msg=("(?:[^"\\]++|\\.)*+") component=etcd\b')
_QUOTED: Final = re.compile(r'"\{\\"level\\":(?:[^"\\]++|\\.)*+"')
"""One of etcd's lines as a string of JSON, in whichever field a log collector has put it."""
_SYSLOG_TIME: Final = re.compile(rf"(?:(\S+) +(\d\d?)|\w{{3}} \d{{4}}-(\d\d)-(\d\d)) ({_CLOCK})")
_MONTHS: Final = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_DAY_S: Final = 86_400
_ANY_YEAR: Final = 2001


class _Record(msgspec.Struct, gc=False):
    """A line of Docker's json-file, or of `journalctl -o json`."""

    log: str | None = None
    time: str = ""
    message: str | None = msgspec.field(name="MESSAGE", default=None)
    host: str = msgspec.field(name="_HOSTNAME", default="")
    program: str = msgspec.field(name="SYSLOG_IDENTIFIER", default="")
    time_us: str = msgspec.field(name="__REALTIME_TIMESTAMP", default="")


_decode_record: Final = msgspec.json.Decoder(_Record).decode


def split_lines(chunks: Iterable[bytes]) -> Iterator[tuple[list[str], bool]]:
    """Yield the lines in batches, each with whether its lines have an end. Only the last line can lack it."""
    rest = b""
    for chunk in chunks:
        # A power failure and logrotate's copytruncate leave runs of zeros.
        whole, newline, rest = (rest + chunk.replace(b"\0", b"")).rpartition(b"\n")
        rest = rest[:MAX_LINE]
        if newline:
            yield whole.decode(errors="replace").split("\n"), True
    if rest:
        yield [rest.decode(errors="replace")], False


class Unwrapper:
    """Removes the envelopes of one file, and joins the lines that a container runtime has split."""

    def __init__(self) -> None:
        self.split: dict[str, str] = {}
        """The beginnings of lines whose end is still to come, by host."""
        self.is_from_pod = False

    def unwrap(self, line: str) -> Unwrapped | None:
        """Return what a line contains, or None if it is continued in a later one."""
        if line.startswith("{"):
            return self._unwrap_record(line)
        found = _ENVELOPE.match(line)
        assert found is not None  # noqa: S101 - every part of the pattern is optional
        pod, prefix, stamp, flag, host, program = found.groups("")
        if flag or pod:
            self.is_from_pod = True
        host, text = host or pod or prefix, line[found.end() :]
        if flag == "P" or (flag and self.split):
            return self._joined(host, stamp, text, is_whole=flag == "F")
        if text.startswith('time="') and (quoted := _K0S.match(text)):
            text = _unquoted(quoted[1])
        elif text.lstrip().startswith('"'):
            text = _collected(text)
        return host, program, stamp, text

    def _unwrap_record(self, line: str) -> Unwrapped | None:
        try:
            record = _decode_record(line)
        except (msgspec.DecodeError, RecursionError):
            return "", "", "", JSON_START if '{\\"level\\":' in line else line
        if record.log is not None:
            return self._joined("", record.time, record.log.rstrip("\n"), is_whole=record.log.endswith("\n"))
        if record.message is None:
            return "", "", "", _collected(line)
        # Written as short-unix, so that what is inside is unwrapped as usual.
        stamp = f"{record.time_us[:-6]}.{record.time_us[-6:]}"
        return self.unwrap(f"{stamp} {record.host or '-'} {record.program or '-'}: {record.message}")

    def _joined(self, host: str, stamp: str, text: str, *, is_whole: bool) -> Unwrapped | None:
        text = (self.split.pop(host, "") + text)[:MAX_LINE]
        if is_whole or len(self.split) >= _MAX_SPLIT_LINES:
            return host, "", stamp, text
        self.split[host] = text
        return None


def _unquoted(string: str) -> str:
    try:
        return msgspec.json.decode(string, type=str)
    except msgspec.DecodeError:
        return JSON_START


def _collected(text: str) -> str:
    return _unquoted(found[0]) if (found := _QUOTED.search(text)) else text


def stamp_s(stamp: str) -> float | None:
    """Return an envelope's time in seconds since the epoch, or None if it has no year or no time zone."""
    try:
        if "T" in stamp[10:11]:
            at = datetime.fromisoformat(stamp)
            return at.timestamp() if at.tzinfo else None
        return float(stamp)
    except ValueError:
        return None


def seconds_between(earlier: str, later: str) -> float:
    """Return how far two times of syslog are apart; 0 if that is unknown."""
    first, second = _in_year_s(earlier, _ANY_YEAR), _in_year_s(later, _ANY_YEAR)
    if first is None or second is None:
        return 0
    return second - first + (365 * _DAY_S if second - first < -300 * _DAY_S else 0)


def latest_s(stamp: str, now_s: float) -> float:
    """Return the last time before now, in any time zone, that a time of syslog can mean; 0 if there is none."""
    year = datetime.fromtimestamp(now_s + _DAY_S, UTC).year
    times = (_in_year_s(stamp, candidate_year) for candidate_year in (year, year - 1))
    return next((at_s for at_s in times if at_s is not None and at_s <= now_s + _DAY_S), 0)


def _in_year_s(stamp: str, year: int) -> float | None:
    if not (found := _SYSLOG_TIME.match(stamp)):
        return None
    name, day, month, full_day, clock = found.groups()
    month = month or (_MONTHS.index(name) + 1 if name in _MONTHS else 1)
    try:
        return datetime.fromisoformat(f"{year}-{month:0>2}-{day or full_day:0>2}T{clock}Z").timestamp()
    except ValueError:
        return None
