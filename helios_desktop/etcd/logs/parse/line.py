"""What is kept of etcd's log files. Pure."""

from collections.abc import Mapping
from typing import Self

from msgspec import Struct

from helios_desktop.core.model.times import RangeNs
from helios_protocol.timestamps import DurationNs, EpochNs


class LogLine(Struct, frozen=True, gc=False, omit_defaults=True):
    """A line that matters, without its envelope, and without secrets.

    Attributes:
        file: The file that contains the line.
        number: The line number, from 1. In an export, the records are counted.
        at_ns: Its time by the clock of its member.
        level: etcd's level, or "systemd" for what systemd or the kernel says about its process. A panic or fatal error
            of Go's runtime has the level "panic" and its first line as `msg` ("panic: …"). If the envelope of such a
            line has no time, it has that of the line before.
        fields: The fields that `messages.py` lists. Lists are joined with commas; booleans are "true" or "false". Of a
            request, only `key` (a prefix) is left; of a response, `response size`.
        count: How many similar lines it stands for, as the worst of them, or else the first. They are from one second,
            unless the log is very long.
        span_ns: The times of the first and the last of these lines; None if `count` is 1.
    """

    file: str
    number: int
    at_ns: EpochNs
    level: str
    msg: str
    fields: Mapping[str, str | int | float] = {}
    count: int = 1
    span_ns: RangeNs | None = None

    @property
    def first_ns(self) -> int:
        """Return the time of the first line that it stands for."""
        return self.span_ns[0] if self.span_ns else self.at_ns

    @property
    def last_ns(self) -> int:
        """Return the time of the last line that it stands for."""
        return self.span_ns[1] if self.span_ns else self.at_ns


class Burst(Struct, gc=False):
    """Similar warnings or errors in close succession, without secrets. Times are in seconds since the epoch.

    Attributes:
        member: The member that wrote the lines; "" if unknown.
        peer: The peer that the lines are about; "" if they name none.
        worst_ns: The longest duration that they report.
        is_last: Whether their member stopped after them.
    """

    level: str
    message: str
    error: str
    member: str
    peer: str
    first_number: int
    last_number: int
    first_s: float
    last_s: float
    count: int = 0
    worst_ns: DurationNs = 0
    is_last: bool = False

    @property
    def text(self) -> str:
        """The message with its error."""
        return f"{self.message}: {self.error}" if self.error else self.message


class LogFile(Struct, frozen=True, gc=False):
    """One file, or one entry of an archive. It can contain the lines of several members, one after the other or mixed.

    Attributes:
        host: The machine according to the envelope, "" if that is unknown; or else the pod. There is a `LogFile` for
            each, and for each etcd on it.
        lines: The lines that were kept, in the order of the file.
        seconds: The ranges of whole seconds since the epoch in which etcd wrote any line, also one that was not kept.
            In a very long log, the shortest gaps are closed.
        total: How many lines of etcd it has.
        unreadable: How many seem to be etcd's, but are damaged.
        remark: Sentences for the user about this file ("It is …"): why it was skipped, or what is uncertain in it.
        member_id: The id of the member that runs on its machine now, if that was asked.
        layout: The systemd unit that wrote it, or `POD`; "" if neither its envelope nor its path shows that.
        found: What it has instead, if it is no log of etcd.
    """

    name: str
    host: str
    lines: tuple[LogLine, ...]
    seconds: tuple[tuple[int, int], ...]
    total: int
    unreadable: int
    remark: str = ""
    member_id: str = ""
    layout: str = ""
    found: str = "no content"
    warnings: tuple[Burst, ...] = ()

    @classmethod
    def without_log(cls, name: str, *, remark: str = "", found: str = "no content") -> Self:
        """Return a file that was skipped, or has no line of etcd."""
        return cls(name, host="", lines=(), seconds=(), total=0, unreadable=0, remark=remark, found=found)
