"""Turns the bytes of a log file into the lines that matter. Pure.

Every line is decoded, but of a flood only the worst line per second is redacted and kept, which is the costly part.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import chain, pairwise
from typing import Any, Final, NamedTuple

import msgspec
from msgspec.structs import replace

from helios_desktop.core.model.times import RangeNs
from helios_desktop.etcd.distributions import POD, layout_of
from helios_desktop.etcd.logs.parse.envelopes import (
    CRASH,
    JSON_START,
    Origin,
    Unwrapped,
    Unwrapper,
    latest_s,
    seconds_between,
    stamp_s,
)
from helios_desktop.etcd.logs.parse.exports import NO_END, split
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_desktop.etcd.logs.parse.messages import FATAL_LEVELS, Fields, LineKind, kind_of, known_kind
from helios_desktop.etcd.logs.parse.redaction import kept_fields, safe_text, scrubbed
from helios_desktop.etcd.logs.parse.tally import Tally
from helios_desktop.etcd.logs.parse.text_formats import (
    console_fields,
    cut_fields,
    journal_fields,
    old_fields,
)
from helios_desktop.etcd.logs.parse.thinning import joined_ranges, thinned

MAX_LINES: Final = 40_000
"""This is the limit per file. When a file has that many lines, they are merged into half as many."""
MAX_RANGES: Final = 100_000
_MAX_WRITERS: Final = 1024
_MAX_FLOODS: Final = 512
_MAX_FLOOD_LINE: Final = 4096
_MAX_QUOTED: Final = 5
_SAMPLE_SIZE: Final = 1 << 18
_REVERSED_SIZE: Final = 64 << 20
_MAX_UNDATED: Final = 1000
_FIRST_S: Final = 1_356_998_400  # the year 2013
_LAST_S: Final = 4_102_444_800  # the year 2100
_ZONE_STEP_S: Final = 900
_NO_ZONE: Final = "It is in etcd's old text format, which has no time zone, so its times are read as UTC."
_NO_YEAR: Final = (
    "Its lines have no year and no time zone, so they are read as UTC of the last twelve months. "
    "For exact times, export it with journalctl -o short-iso-precise."
)
_PAGED: Final = "A pager has cut off its lines, so causes may be missing. With journalctl, use --no-pager and --all."
_ALL_DAMAGED: Final = "Its lines are cut off or have another format. With journalctl, use --no-pager and --all."
_REVERSED: Final = "It has the newest line first, so its lines are counted from the end."
_EXPORT: Final = 'JSON or CSV, but no whole line of etcd in a field such as "message", "log" or "line"'
_WHOLE_SECONDS: Final = "Its elections have only whole seconds, so they may have happened up to a second later."

_decode: Final = msgspec.json.Decoder(dict[str, Any]).decode
_POD: Final = re.compile(r"(?:^|/)[a-z0-9-]+_([a-z0-9.-]+)_[0-9a-f-]{32,36}/[^/]+/\d+\.log[^/]*$")
_CALLER: Final = re.compile(r"(?:etcdserver|etcdmain|rafthttp|mvcc|v3rpc|v3compactor|traceutil)/|embed/config")
_AMBIGUOUS: Final = re.compile("server error|request stats|rejected connection|repaired|(added|removed|updated) member")
_RAFT_ID: Final = re.compile(r"^[0-9a-f]{12,16}(?= )")
_CRASH: Final = re.compile(CRASH)
_END_OF_JSON: Final = re.compile(r'(?!\{)(?=.*":).*\}$')
_RUNS_ETCD: Final = re.compile(r"(?i)etcd|k3s|rke2|k0s|^(?:docker|podman)")
_WRITTEN: Final = re.compile(r"(?<=\d[T ])\d\d:\d\d:[\d.]+")
_UNIT: Final = re.compile(
    r"([\w@.-]+)\.service: (?:Main process exited|Failed with|Killing|A process .* OOM|Start req)"
)
_NAMES: Final = frozenset({"etcd", "etcd-member", "k3s", "k3s-server", "k0scontroller", "snap.microk8s.daemon-etcd"})
_OUT_OF_MEMORY: Final = re.compile(r"(?:Memory cgroup o|O)ut of memory: Killed process \d+ \(([\w.-]+)\)")


class _Crash(NamedTuple):
    """The first line of a crash."""

    number: int
    at_s: float
    text: str


@dataclass(slots=True, eq=False)
class _Writer:
    """A program on a host that writes lines in one of etcd's formats.

    Attributes:
        at_s: The time of its last line.
        stamp: The time in the envelope of that line.
        windows: Per flood, the seconds that one line stands for, if they are more than one.
        is_on_copy: Whether it runs on a copy of the data. At each start, k3s and RKE2 force a new cluster on one, just
            to read it.
        undated: The number, the envelope's time and the fields of its first lines, while no line has had a year.
        crash: A crash whose stack trace can still show that it is another program's.
    """

    is_etcd: bool = False
    is_on_copy: bool = False
    total: int = 0
    unreadable: int = 0
    at_s: float = 0
    stamp: str = ""
    lines: list[LogLine] = field(default_factory=list)
    seconds: list[tuple[int, int]] = field(default_factory=list)
    windows: dict[LineKind, int] = field(default_factory=dict)
    remarks: set[str] = field(default_factory=set)
    tally: Tally = field(default_factory=Tally)
    undated: list[tuple[int, str, Fields]] = field(default_factory=list)
    crash: _Crash | None = None

    def member_ids(self) -> set[str | int | float]:
        ids = set()
        for line in self.lines:
            if member_id := line.fields.get("local-member-id"):
                ids.add(member_id)
            elif match := _RAFT_ID.match(line.msg):
                ids.add(match[0])
        return ids


@dataclass(slots=True)
class _Flood:
    """The similar lines of one window of time so far, and the worst of them."""

    window: int
    first_s: float
    last_s: float
    count: int
    badness: float
    worst_number: int
    worst_s: float
    worst_fields: Fields


def parse_log(name: str, chunks: Iterable[bytes], now_s: float = 0) -> list[LogFile]:
    """Return a `LogFile` for each etcd that has written to a file, or one with a `total` of 0 if there is none.

    Args:
        name: The file's name.
        chunks: The file's content, in consecutive parts.
        now_s: The time since the epoch, which gives the year if no line has one. With 0, such lines are unreadable.
    """
    return _Parser(name, now_s).read(chunks)


def _take(lines: Iterator[Unwrapped], size: int) -> Iterator[Unwrapped]:
    """Yield the next lines, until they need about `size` bytes of memory."""
    while size > 0 and (line := next(lines, None)):
        size -= len(line.text) + 200
        yield line


def _reversed_in_parts(lines: Iterator[Unwrapped]) -> Iterator[Unwrapped]:
    """Yield the lines backwards. A very long file is reversed in parts, which are put in order like rotated files."""
    while part := list(_take(lines, _REVERSED_SIZE)):
        while part:
            yield part.pop()


def _is_newest_first(lines: list[Unwrapped]) -> bool:
    by_writer = sorted(lines, key=lambda line: line.origin)
    matches = (_WRITTEN.search(line.text[:80] + line.stamp) for line in by_writer)
    times = [match[0] for match in matches if match]
    steps_back = sum(first > second for first, second in pairwise(times))
    steps_forward = sum(first < second for first, second in pairwise(times))
    return steps_back > 2 * steps_forward + 1


def _ns(at_s: float) -> int:
    return round(at_s * 1e6) * 1000


class _Parser:
    def __init__(self, name: str, now_s: float) -> None:
        self._name = name
        self._now_s = now_s
        self._number = 0
        self._kept = 0
        self._writers: dict[Origin, _Writer] = {}
        self._unreadable = 0
        self._floods: dict[tuple[_Writer, LineKind, object], _Flood] = {}

    def read(self, chunks: Iterable[bytes]) -> list[LogFile]:
        unwrapper = Unwrapper()
        rest = unwrapper.unwrap(split(chunks))
        sample = list(_take(rest, _SAMPLE_SIZE))
        lines: Iterator[Unwrapped] = chain(sample, rest)
        remarks = set[str]()
        if _is_newest_first(sample):
            lines = _reversed_in_parts(lines)
            remarks.add(_REVERSED)

        for number, line in enumerate(lines, 1):
            self._number = number
            if line.text.startswith(JSON_START):
                writer = self._writers.get(line.origin) or self._writer(line.origin)
                self._read_json(writer, line.stamp, line.text.rstrip())
            else:
                self._read_text(line.origin, line.stamp, line.text)

        for writer in self._writers.values():
            self._add_undated(writer)
            self._add_crash(writer)
        self._end_floods()
        self._unreadable += len(unwrapper.split)
        return self._files(remarks) or [self._refusal(remarks - {_REVERSED}, sample, is_export=unwrapper.is_export)]

    # The result

    def _files(self, remarks: set[str]) -> list[LogFile]:
        writers = {origin: writer for origin, writer in self._writers.items() if writer.is_etcd}
        named_etcd = {origin: writers[origin] for origin in writers if all(map(_RUNS_ETCD.search, origin.programs))}
        bare_writer = named_etcd.get(Origin())
        if bare_writer is not None and bare_writer.total == 1 and len(named_etcd) > 1:
            # A line has lost its envelope, as the first one of a cut file can.
            del writers[Origin()]
            self._unreadable += 1

        # etcd can run under any name. Then it has more than a few lines, and is another member or has most lines.
        other_lines = self._number - sum(writer.total for writer in writers.values())
        max_quoted = max([min(_MAX_QUOTED, other_lines), *(writer.total for writer in named_etcd.values())])
        member_ids = {member for writer in named_etcd.values() for member in writer.member_ids()}
        quoters = []
        for origin, writer in writers.items():
            is_suspect = origin not in named_etcd and writer.total <= max_quoted
            if is_suspect and (writer.total <= _MAX_QUOTED or writer.member_ids() <= member_ids):
                quoters.append(origin)
        if quoters:
            programs = _programs(quoters)
            remarks.add(f"Lines from {programs} only seem to quote etcd. To use them, open them on their own.")

        files = [self._file(origin, writer, remarks) for origin, writer in writers.items() if origin not in quoters]
        if files:
            files[0] = replace(files[0], unreadable=files[0].unreadable + self._unreadable)
        return files

    def _file(self, origin: Origin, writer: _Writer, remarks: set[str]) -> LogFile:
        match = _POD.search(self._name)
        pod = match[1] if match else ""
        layout = POD if pod or origin.is_pod else layout_of(origin.program)
        return LogFile(
            name=self._name,
            host=safe_text(origin.host or pod),
            lines=tuple(sorted(writer.lines, key=lambda line: line.number)),
            seconds=tuple(joined_ranges(writer.seconds, MAX_RANGES)),
            total=writer.total,
            unreadable=writer.unreadable,
            remark=" ".join(sorted(writer.remarks | remarks)),
            layout=layout,
            warnings=tuple(writer.tally.bursts),
        )

    def _refusal(self, remarks: set[str], sample: list[Unwrapped], *, is_export: bool) -> LogFile:
        remarks = remarks.union(*(writer.remarks for writer in self._writers.values()))
        is_all_damaged = any(writer.unreadable and not writer.total for writer in self._writers.values())
        if is_all_damaged and not remarks:
            remarks = {_ALL_DAMAGED}

        programs = _programs(line.origin for line in sample) or "an unknown program"
        content = _EXPORT if is_export else f"text from {programs}, but no line that begins like one of etcd"
        return LogFile.without_log(self._name, remark=" ".join(sorted(remarks)), found=content)

    # Counting and keeping lines

    def _writer(self, origin: Origin) -> _Writer:
        if writer := self._writers.get(origin):
            return writer
        if len(self._writers) > _MAX_WRITERS:
            self._unreadable += 1
            return _Writer()
        return self._writers.setdefault(origin, _Writer())

    def _read_json(self, writer: _Writer, stamp: str, text: str) -> None:
        try:
            if text[-1] == ">":
                fields = cut_fields(text)
                writer.remarks.add(_PAGED)
            else:
                fields = _decode(text)
            timestamp = fields["ts"]
            at_s = datetime.fromisoformat(timestamp).timestamp() if isinstance(timestamp, str) else timestamp
            self._add(writer, stamp, at_s, fields, len(text))
        except (ValueError, KeyError, TypeError, OverflowError, OSError, RecursionError):
            writer.unreadable += 1
            # After a crash, the next line continues one that was written in part.
            if (start := text.rfind(JSON_START)) > 0:
                self._read_json(writer, stamp, text[start:])

    def _add(self, writer: _Writer, stamp: str, at_s: float, fields: Fields, length: int) -> None:
        """Count a line, and keep it if it matters. Raises `ValueError`, `KeyError` or `TypeError` if it is damaged."""
        message = fields["msg"]
        level = fields["level"]
        if not (_FIRST_S < at_s < _LAST_S and isinstance(message, str) and isinstance(level, str)):
            raise ValueError

        self._add_crash(writer)
        kind = kind_of(message, level)
        stack = str(fields.get("stacktrace", ""))
        if message == "retrying of unary invoker failed" or ("main.main" in stack and not _RUNS_ETCD.search(stack)):
            return  # etcd's client, as in the API server of k3s, or another program with the same logger

        if not writer.is_etcd:
            writer.is_etcd = _is_etcd(message, str(fields.get("caller")))
        second = int(at_s)
        if message == "starting an etcd server":
            writer.is_on_copy = str(fields.get("data-dir")).endswith("/etcd-tmp")

        if kind is None or (writer.is_on_copy and level not in FATAL_LEVELS):
            pass
        elif kind.rank is None:
            self._end_floods()  # so that lines stay before or after an event
            self._keep(writer, self._number, at_s, fields)
        elif length > _MAX_FLOOD_LINE:
            self._keep(writer, self._number, at_s, fields)
        else:
            subject, badness = kind.rank(fields)
            window = second // writer.windows.get(kind, 1)
            key = (writer, kind, subject)
            flood = self._floods.get(key)
            if flood is not None and flood.window == window:
                flood.count += 1
                flood.last_s = at_s
                if badness > flood.badness:
                    flood.badness = badness
                    flood.worst_number = self._number
                    flood.worst_s = at_s
                    flood.worst_fields = fields
            else:
                flood = _Flood(
                    window=window,
                    first_s=at_s,
                    last_s=at_s,
                    count=1,
                    badness=badness,
                    worst_number=self._number,
                    worst_s=at_s,
                    worst_fields=fields,
                )
                self._begin_flood(key, flood)

        if second != int(writer.at_s) and not writer.is_on_copy:
            self._add_second(writer, second)
        if (level != "info" or "ts" not in fields) and not writer.is_on_copy:
            writer.tally.add(self._number, at_s, fields, len(self._writers))
        writer.total += 1
        writer.at_s = at_s
        writer.stamp = stamp

    def _add_second(self, writer: _Writer, second: int) -> None:
        seconds = writer.seconds
        if seconds and seconds[-1][0] <= second <= seconds[-1][1] + 1:
            seconds[-1] = seconds[-1][0], max(second, seconds[-1][1])
            return

        seconds.append((second, second))
        limit = MAX_RANGES // len(self._writers)
        if len(seconds) > limit * 2:
            writer.seconds = joined_ranges(seconds, limit)

    def _begin_flood(self, key: tuple[_Writer, LineKind, object], flood: _Flood) -> None:
        if earlier := self._floods.get(key):
            self._keep_flood(key[0], earlier)
        elif len(self._floods) >= _MAX_FLOODS:
            self._end_floods()
        self._floods[key] = flood

    def _end_floods(self) -> None:
        for (writer, _, _), flood in self._floods.items():
            self._keep_flood(writer, flood)
        self._floods.clear()

    def _keep_flood(self, writer: _Writer, flood: _Flood) -> None:
        times = flood.first_s, flood.worst_s, flood.last_s
        span_ns = (_ns(min(times)), _ns(max(times))) if flood.count > 1 else None
        self._keep(writer, flood.worst_number, flood.worst_s, flood.worst_fields, count=flood.count, span_ns=span_ns)

    def _keep(
        self,
        writer: _Writer,
        number: int,
        at_s: float,
        fields: Fields,
        count: int = 1,
        span_ns: RangeNs | None = None,
    ) -> None:
        line = LogLine(
            file=self._name,
            number=number,
            at_ns=_ns(at_s),
            level=scrubbed(fields["level"]),
            msg=scrubbed(fields["msg"]),
            fields=kept_fields(fields),
            count=count,
            span_ns=span_ns,
        )
        if line.msg == "starting an etcd server" and _continues_start(writer, line):
            writer.lines[-1] = replace(writer.lines[-1], fields={**writer.lines[-1].fields, **line.fields})
            return

        writer.lines.append(line)
        self._kept += 1
        if self._kept >= MAX_LINES:
            writers = self._writers.values()
            results = thinned([writer.lines for writer in writers], MAX_LINES // 2)
            for other_writer, (lines, windows) in zip(writers, results, strict=True):
                other_writer.lines = lines
                other_writer.windows |= windows
            self._kept = min(sum(len(writer.lines) for writer in writers), MAX_LINES * 3 // 4)

    # Lines that are not JSON

    def _read_text(self, origin: Origin, stamp: str, text: str) -> None:
        """Read a line that is not JSON: another format of etcd, a crash, systemd, or other output."""
        has_end = not text.endswith(NO_END)
        text = text.removesuffix(NO_END)
        program = origin.program
        try:
            if fields := console_fields(text):
                at_s = datetime.fromisoformat(fields["ts"]).timestamp()
                self._add(self._writer(origin), stamp, at_s, fields, len(text))
            elif fields := old_fields(text):
                if not has_end and fields["level"] != "fatal":
                    raise ValueError  # noqa: TRY301 - a number at its end can be cut, so it is as damaged as the others
                writer = self._writer(origin)
                if writer.undated:
                    self._add_undated(writer, _old_time_s(writer, fields["ts"], stamp), stamp)
                self._add(writer, stamp, _old_time_s(writer, fields["ts"], stamp), fields, len(text))
            elif "etcd" in program and stamp and (fields := journal_fields(text)):
                # As a service, etcd 3.4 leaves the time and the level to the journal.
                writer = self._writer(origin)
                if at_s := _time_s(writer, stamp):
                    self._add(writer, stamp, at_s, fields, len(text))
                else:
                    writer.undated.append((self._number, stamp, fields))
                    if len(writer.undated) * len(self._writers) >= _MAX_UNDATED or len(text) > _MAX_FLOOD_LINE:
                        self._add_undated(writer)
            elif self._number == 1 and _END_OF_JSON.match(text):
                self._unreadable += 1
            else:
                self._read_about(origin, program, stamp, text)
        except (ValueError, TypeError, OverflowError, OSError, RecursionError):
            self._writer(origin).unreadable += 1

    def _add_undated(self, writer: _Writer, later_s: float = 0, later_stamp: str = "") -> None:
        """Add the lines that wait for a year: that of a later line of Raft, or else the most recent one."""
        undated_lines = writer.undated
        writer.undated = []
        current_number = self._number
        for number, stamp, fields in undated_lines:
            self._number = number
            if later_s:
                at_s = later_s - seconds_between(stamp, later_stamp)
            else:
                at_s = latest_s(stamp, self._now_s)
                writer.remarks.add(_NO_YEAR)
            try:
                self._add(writer, stamp, at_s, fields, 0)
            except ValueError:
                writer.unreadable += 1
        self._number = current_number

    def _read_about(self, origin: Origin, program: str, stamp: str, text: str) -> None:
        """Keep the first line of a crash, and what systemd or the kernel says about the end of etcd's process."""
        writer = self._writers.get(origin)
        process_end = None
        if program in {"systemd", "kernel", ""}:
            process_end = _UNIT.match(text) or _OUT_OF_MEMORY.match(text)

        if _CRASH.match(text):
            level = "panic"
        elif process_end:
            level = "systemd"
            writer = self._writer_named(origin, process_end[1])
            if process_end.re is _OUT_OF_MEMORY:
                text = process_end[0]
        else:
            if writer and (program or _RUNS_ETCD.search(text)):
                self._add_crash(writer)
            elif writer and text.lstrip().startswith(("main.", "created by main.")):
                writer.crash = None  # the stack has reached a main package without passing through etcd
            return
        if writer is None:
            return

        self._add_crash(writer)
        self._add_undated(writer)  # a start can fail before Raft has written a line
        at_s = _time_s(writer, stamp) if writer.is_etcd else 0
        if not _FIRST_S < at_s < _LAST_S:
            return

        if level == "panic":
            writer.crash = _Crash(self._number, at_s, text)
        else:
            self._keep(writer, self._number, at_s, {"level": level, "msg": text})
            writer.tally.add(self._number, at_s, {"level": "warn", "msg": text}, len(self._writers))

    def _add_crash(self, writer: _Writer) -> None:
        crash = writer.crash
        if crash is None:
            return
        writer.crash = None

        # Go's runtime repeats the message with which etcd has panicked.
        last = writer.lines[-1] if writer.lines else None
        is_repeated = last is not None and last.level in FATAL_LEVELS and last.at_ns >= _ns(crash.at_s - 1)
        if not is_repeated:
            fields = {"level": "panic", "msg": crash.text.removeprefix("panic: ")}
            writer.tally.add(crash.number, crash.at_s, fields, len(self._writers))
        self._keep(writer, crash.number, crash.at_s, {"level": "panic", "msg": crash.text})

    def _writer_named(self, origin: Origin, name: str) -> _Writer | None:
        """Return the writer that a unit or process belongs to, if there is no doubt."""
        if writer := self._writers.get(origin._replace(programs=(*origin.programs[:-1], name))):
            return writer
        # The program can have another name than its unit, as k0s has, and `journalctl -o cat` shows none.
        on_host = [
            writer
            for other, writer in self._writers.items()
            if other.scope == origin.scope and other.host == origin.host and writer.is_etcd
        ]
        return on_host[0] if name in _NAMES and len(on_host) == 1 else None


def _programs(origins: Iterable[Origin]) -> str:
    outermost_programs = sorted({origin.programs[0] for origin in origins if origin.programs})
    return scrubbed(", ".join(outermost_programs[:5]))


def _is_etcd(message: str, caller: str) -> bool:
    """Return whether a line can only be etcd's. Many other programs have its format, and a few of its messages."""
    return bool(_CALLER.match(caller)) or (known_kind(message) is not None and not _AMBIGUOUS.fullmatch(message))


def _continues_start(writer: _Writer, line: LogLine) -> bool:
    """Return whether a line adds a setting to the line before: the old text format has a line for each."""
    if not writer.lines:
        return False
    last = writer.lines[-1]
    return last.msg == line.msg and len(line.fields) == 1 and line.fields.keys().isdisjoint(last.fields)


def _time_s(writer: _Writer, stamp: str) -> float:
    """Return the time of a line that has none of its own; 0 if it is unknown."""
    at_s = stamp_s(stamp)
    if at_s is None:
        if not writer.at_s:
            return 0
        # syslog's time has no year and no zone, so it is taken relative to etcd's last line.
        last_s = writer.at_s if "." in stamp else int(writer.at_s)
        at_s = last_s + seconds_between(writer.stamp, stamp)
    return _not_before_last(writer, at_s)


def _not_before_last(writer: _Writer, at_s: float) -> float:
    """Return a time that may have been rounded down, but keep the order of the lines."""
    return writer.at_s if 0 < writer.at_s - at_s < 1 else at_s


def _old_time_s(writer: _Writer, own_time: str, stamp: str) -> float:
    """Return the time of a line in the old text format, with the zone and the precision of its envelope."""
    at_s = datetime.fromisoformat(own_time).replace(tzinfo=UTC).timestamp()
    outer_s = stamp_s(stamp)
    if outer_s is None:
        writer.remarks.add(_NO_ZONE)
    else:
        at_s += round((outer_s - at_s) / _ZONE_STEP_S) * _ZONE_STEP_S
    if "." in own_time:
        return at_s
    if outer_s is not None and "." in stamp:
        return outer_s
    writer.remarks.add(_WHOLE_SECONDS)
    return _not_before_last(writer, at_s)
