"""What is kept of etcd's log files. Pure."""

from collections.abc import Mapping

from msgspec import Struct


class LogLine(Struct, frozen=True, gc=False, omit_defaults=True):
    """A line that matters, without its envelope, and without secrets.

    file, number: where it is; the first line has the number 1
    at_ns:        its time by the clock of its member
    fields:       those that `messages.py` lists for its `msg`. Of a request, only the prefix of its key is left
    count:        how many lines of one second it stands for, as the worst of them
    """

    file: str
    number: int
    at_ns: int
    level: str
    msg: str
    fields: Mapping[str, str | int | float] = {}
    count: int = 1


class LogFile(Struct, frozen=True, gc=False):
    """One file, or one entry of an archive. It can contain the lines of several members, one after the other or mixed.

    host:       the machine according to the envelope, "" if that is unknown. There is a `LogFile` for each
    lines:      in the order of the file
    seconds:    the ranges of whole seconds since the epoch in which etcd wrote any line, also one that was not kept
    total:      how many lines of etcd it has; unreadable: how many seem to be etcd's, but are damaged
    """

    name: str
    host: str
    lines: tuple[LogLine, ...]
    seconds: tuple[tuple[int, int], ...]
    total: int
    unreadable: int
