"""Takes off what journald, a container runtime or a log service has put around a line, and finds its writer. Pure."""

import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from functools import lru_cache
from typing import Any, Final, NamedTuple

import msgspec

from helios_desktop.etcd.logs.parse.exports import MAX_LINE, csv_row, records

JSON_START: Final = '{"level":'
CRASH: Final = r"panic: |fatal error: |unexpected fault address |SIG[A-Z]{3,4}: "
_BARE: Final = tuple(f'{JSON_START}"{level}","ts"' for level in ("warn", "info", "debug", "error", "fatal", "panic"))
_MAX_SPLIT_LINES: Final = 64
_MAX_DEPTH: Final = 5

_CLOCK: Final = r"\d\d:\d\d:\d\d(?:[.,]\d{1,9})?"
_ISO: Final = rf"\d{{4}}-\d\d-\d\dT{_CLOCK}(?:Z|[+-]\d\d:?\d\d)"
_TIME: Final = rf"{_ISO}|\S{{2,8}}+ +\d\d? {_CLOCK}|\w{{3}} [\d-]{{10}} {_CLOCK} \S{{1,6}}|\d{{10}}\.\d+|\[ *[\d.]+\]"
_NAME: Final = r"[\w.-]{1,253}+"
_STRING: Final = r'(?P<string>"(?:[^"\\]++|\\.)*+")'
_ETCD: Final = rf'\{{"level":|raft\d{{4}}/|\d{{4}}-\d\d-\d\d {_CLOCK} [A-Z] \| |{_ISO}\t[a-z]+\t[\w@.-]+[\t/]|{CRASH}'
_ENVELOPES: Final = {
    "CRI": rf"(?P<stamp>{_ISO}) (?P<cri>std)(?:out|err) (?:F|(?P<partial>P)) ?",
    "syslog, journalctl": rf"(?:<\d+>)?(?P<stamp>{_TIME}) (?!fatal error)(?P<host>{_NAME}) (?:[a-z\d]+\.[a-z]+ )?"
    r"(?P<program>[^\s:\[]{1,128}+)(?:\[\d+\])?: ",
    "RFC 5424": rf"<\d+>1 (?P<stamp>\S+) (?P<host>{_NAME}) (?P<program>\S{{1,64}}) \S+ \S+ (?:-|(?:\[[^\]]*+\])+) +",
    "kubectl --prefix": rf"\[pod/(?P<pod>{_NAME})/(?P<container>{_NAME})\] ",
    "logcli": rf'(?P<stamp>{_ISO}) \{{(?=\w+=|\}})(?=(?:[^}}]*?\bpod="(?P<pod>{_NAME}))?)'
    rf'(?=(?:[^}}]*?\bcontainer="(?P<container>{_NAME}))?)'
    rf'(?=(?:[^}}]*?\b(?:host|hostname|instance)="(?P<host>{_NAME}))?)[^}}]*+\}} +',
    "--timestamps": rf"(?P<stamp>{_ISO}) ",
    "Docker Compose and Swarm": r"(?P<host>(?P<container>[A-Za-z][\w.@-]{0,252}+)) ++\| ",
    "k0s": rf'time="[^"]{{0,40}}" level=\w+ msg={_STRING} component=etcd\b',
    "old minikube": r"\* (?!==> )",
    # From here on, a sentence that quotes etcd can look the same, so these are not tried on a program's own text.
    "stern": rf"(?:(?P<scope>{_NAME}) )?(?=\w+-)(?P<pod>{_NAME}) (?P<container>etcd) (?={_ETCD}|{_ISO})",
    "other JSON": rf'(?P<columns>)\s*+[{{"].{{0,2000}}?" ?: ?(?="\{{\\"level\\":){_STRING}',
    "other CSV": r'(?P<columns>(?:[^{]{0,250}[,;\t])?)"(?P<cell>\{""level"":(?:[^"]++|"")*+)"',
    "other columns": r"""(?=[^"{]{0,300}(?:[{|\t]|raft2|panic|fa[tu]|SIG))"""  # only to fail sooner
    rf"""(?P<columns>(?:[^"'{{:]|:(?! [A-Za-z])){{0,250}}?[\s,;:=|\]] ?)(?={_ETCD})""",
}
"""These can precede a line, also several times. The line follows, or is quoted in the group `string` or `cell`."""
_ROWS: Final = [re.compile(pattern) for pattern in _ENVELOPES.values()]


def _any_of(rows: list[re.Pattern[str]]) -> re.Pattern[str]:
    """Return one pattern with an empty group per row, which shows the row that matches. That is faster than a loop."""
    alternatives = "|".join(re.sub(r"\?P<\w+>", "?:", row.pattern) + "()" for row in rows)
    return re.compile(f"(?!{_ETCD})(?:{alternatives})")


_OUTER: Final = _any_of(_ROWS)
_INNER: Final = _any_of(_ROWS[: list(_ENVELOPES).index("stern")])
_HEADING: Final = re.compile(
    # kubectl cluster-info dump; minikube logs; tail, a script or a shell's prompt; the first row of CSV
    rf"(?:==== START logs for container |(?:\* )?==> (?=\S+ \[))(?P<container>{_NAME}) (?:of pod \S+/(?P<pod>{_NAME}))?"
    r"|(?:\* )?==> |(?:={3,}+|-{3,}+|#++) \w|(?:[\w\[-]++@[^$#]{1,99}+#|(?:[\w\[-]++@[^$]{1,99}+)?\$) \w"
    r'|(?=[\w"@. /()-]*+(?P<comma>[,;\t])[\w"@. /(),;\t-]*+$)'
    r'(?i:(?:.*[,;\t"@.])?(?:(?:log)?message|line|log(?:entry)?|_raw|textpayload|content|body|msg)(?:[,;\t"]|$))'
)
_COLUMN_NAME: Final = re.compile(
    r"(?i)(?<![\w.-])(?!(?:info|warn|warning|error|fatal|debug|stdout|stderr|[ap]m|(?-i:[A-Z][a-z]{2}|[A-Z]\d{4}))\b)"
    r"(?:[a-z][\w.-]*|\d+(?:\.\d+){3})"
)
_SYSLOG_TIME: Final = re.compile(rf"(?:(\S+) +(\d\d?)|\w{{3}} \d{{4}}-(\d\d)-(\d\d)) ({_CLOCK})")
_MONTHS: Final = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_DAY_S: Final = 86_400
_ANY_YEAR: Final = 2001


class Origin(NamedTuple):
    """Who wrote a line, as far as its envelopes show that.

    Attributes:
        scope: Whatever else separates writers, such as a namespace or a section of the file.
        host: The pod, or else the machine.
        programs: The programs that the envelopes name, the outermost first.
    """

    scope: str = ""
    host: str = ""
    programs: tuple[str, ...] = ()
    is_pod: bool = False

    @property
    def program(self) -> str:
        """The innermost program; "" if no envelope names one."""
        return self.programs[-1] if self.programs else ""


class Unwrapped(msgspec.Struct, frozen=True, gc=False):
    """A line without its envelopes. Its `stamp` is the time of the envelope, or "" if there is none."""

    origin: Origin
    stamp: str
    text: str


class _Docker(msgspec.Struct, forbid_unknown_fields=True):
    """A line of Docker's json-file. Unless `log` ends with a line break, the next one continues it."""

    log: str
    time: str
    stream: str = ""
    attrs: object = None


@lru_cache(maxsize=1024)
def _inside(outer: Origin, **names: str) -> Origin:
    """Return the writer of what is inside an envelope with these names."""
    pod = names.get("pod")
    container = names.get("container") or pod
    program = f"container {container}" if container else names.get("program")
    programs = (*outer.programs, program) if program else outer.programs
    scope = f"{outer.scope}/{outer.host}/{names.get('scope')}"
    is_pod = bool(outer.is_pod or pod or "cri" in names)
    return Origin(scope, pod or names.get("host", outer.host), programs, is_pod)


class Unwrapper:
    """Removes the envelopes of one file, and joins the lines that a container runtime has split."""

    def __init__(self) -> None:
        self.split: dict[Origin, str] = {}
        """The beginnings of lines whose end is still to come."""
        self.is_export = False

    def unwrap(self, items: Iterator[Any]) -> Iterator[Unwrapped]:
        """Yield what is in each of the lines and records of `exports.split`. An unfinished line has no text."""
        section = Origin()
        header = list[str]()
        delimiter = ""
        for item in items:
            if not isinstance(item, str):
                yield from self._unpack(section, "", item, 0)
            elif item.startswith(_BARE):
                yield Unwrapped(section, "", item)
            elif header and len(cells := csv_row(item, items, delimiter)) == len(header):
                yield from self._unpack(section, "", dict(zip(header, cells, strict=True)), 0)
            elif lines := self._open(section, "", item, 0):
                yield from lines
            else:
                if heading := _HEADING.match(item):
                    delimiter = heading["comma"]
                    if delimiter:
                        header = csv_row(item.replace("jsonPayload.", ""), iter(()), delimiter)
                    else:
                        header = []
                        section = _inside(Origin(), scope=item[:500], **heading.groupdict(""))
                yield Unwrapped(section, "", item)

    def _open(self, origin: Origin, stamp: str, text: str, depth: int) -> list[Unwrapped]:
        """Return the lines in an envelope; none if the text has no envelope."""
        if text.startswith(("{", "[{")) and (lines := self._open_json(origin, stamp, text, depth)):
            return lines

        envelope = None
        if depth == 0:
            envelope = _ROWS[0].match(text) or _ROWS[1].match(text)  # the first two rows are those of large files
        if envelope is None:
            any_row = _INNER if origin.programs else _OUTER
            if match := any_row.match(text):
                envelope = _ROWS[match.groups().index("")].match(text)
        if envelope is None:
            return []

        names = envelope.groupdict("")
        text = text[envelope.end() :]
        stamp = names.pop("stamp", stamp)
        is_whole = not names.pop("partial", "")
        if "string" in names:
            with suppress(ValueError):
                text = msgspec.json.decode(names.pop("string"), type=str)
        if "columns" in names:
            text = names.get("cell", "").replace('""', '"') or text
            names = {"host": " ".join(_COLUMN_NAME.findall(names["columns"])), "program": "an unknown prefix"}
        return self._content(_inside(origin, **names), stamp, text, depth, is_whole=is_whole)

    def _open_json(self, origin: Origin, stamp: str, text: str, depth: int) -> list[Unwrapped]:
        try:
            try:
                docker = msgspec.json.decode(text, type=_Docker)
            except msgspec.ValidationError:
                return self._unpack(origin, stamp, msgspec.json.decode(text), depth)
        except (ValueError, RecursionError):
            if '{\\"level\\":' in text:
                text = JSON_START  # so that the parser counts a damaged line of etcd
            return [Unwrapped(origin, stamp, text)]

        is_whole = docker.log.endswith("\n")
        return self._content(origin, docker.time, docker.log.rstrip("\r\n"), depth, is_whole=is_whole)

    def _unpack(self, origin: Origin, stamp: str, value: object, depth: int) -> list[Unwrapped]:
        lines = []
        self.is_export = True
        with suppress(RecursionError):
            for record in records(value, {}):
                writer = _inside(origin, **record.names)
                for line in record.text.removesuffix("\n").split("\n"):
                    lines += self._content(writer, record.time or stamp, line, depth, is_whole=True)
        return lines

    def _content(self, origin: Origin, stamp: str, text: str, depth: int, *, is_whole: bool) -> list[Unwrapped]:
        text = (self.split.pop(origin, "") + text)[:MAX_LINE]
        if not is_whole and len(self.split) < _MAX_SPLIT_LINES:
            self.split[origin] = text
            text = ""
        if text.startswith(_BARE) or depth > _MAX_DEPTH:
            return [Unwrapped(origin, stamp, text)]
        return self._open(origin, stamp, text, depth + 1) or [Unwrapped(origin, stamp, text)]


def stamp_s(stamp: str) -> float | None:
    """Return an envelope's time in seconds since the epoch, or None if it has no year or no time zone."""
    try:
        if stamp[10:11] == "T":
            at = datetime.fromisoformat(stamp)
            return at.timestamp() if at.tzinfo else None
        return float(stamp)
    except ValueError:
        return None


def seconds_between(earlier: str, later: str) -> float:
    """Return how far two times of syslog are apart; 0 if that is unknown."""
    first = _in_year_s(earlier, _ANY_YEAR)
    second = _in_year_s(later, _ANY_YEAR)
    if first is None or second is None:
        return 0

    difference_s = second - first
    if difference_s < -300 * _DAY_S:  # a new year has begun
        difference_s += 365 * _DAY_S
    return difference_s


def latest_s(stamp: str, now_s: float) -> float:
    """Return the last time before now, in any time zone, that a time of syslog can mean; 0 if there is none."""
    year = datetime.fromtimestamp(now_s + _DAY_S, UTC).year
    for candidate_year in (year, year - 1):
        at_s = _in_year_s(stamp, candidate_year)
        if at_s is not None and at_s <= now_s + _DAY_S:
            return at_s
    return 0


def _in_year_s(stamp: str, year: int) -> float | None:
    match = _SYSLOG_TIME.match(stamp)
    if match is None:
        return None

    month_name, day, month, full_day, clock = match.groups()
    if not month:
        month = _MONTHS.index(month_name) + 1 if month_name in _MONTHS else 1
    try:
        return datetime.fromisoformat(f"{year}-{month:0>2}-{day or full_day:0>2}T{clock}Z").timestamp()
    except ValueError:
        return None
