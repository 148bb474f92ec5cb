"""What is observed of the log of a member that sends no status, and what that proves. Pure."""

import re
from collections.abc import Iterable
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.model.formatting import age_text
from helios_desktop.core.model.observation import Cause, Observation
from helios_desktop.core.model.report import MemberReport, ProvedCondition, safe_name
from helios_desktop.etcd.logs.findings.starts import STARTING, find_failure, last_failure
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine
from helios_desktop.etcd.logs.parse.redaction import scrubbed
from helios_protocol.timestamps import NS

LOG_END: Final = "end of the log"
"""This is the source of the observation."""
WITH_LOG: Final = frozenset({Cause.REFUSED, Cause.NO_RESPONSE, Cause.STATUS_TIMED_OUT, Cause.UNREACHABLE})
"""The log can explain these failures. With another failure, such as one of SSH, the member may run again by now."""
_NAME: Final = re.compile(r"Name:(\S+) ")
_OLD_S: Final = 600
"""A supervisor starts a process again within this time. After that, its log may be in another place by now."""


class LogEnd(Struct, frozen=True, gc=False, omit_defaults=True):
    """The lines that show why the last process of a member has failed; none if there are no such lines.

    Attributes:
        age_s: The time since the last line of that process.
    """

    lines: Annotated[tuple[LogLine, ...], Meta(max_length=8)] = ()
    age_s: int = 0


def log_end_of(files: Iterable[LogFile], now_ns: int, name: str) -> LogEnd:
    """Return what matters of the logs of a machine. `name` is that of the member, "" if it is unknown."""
    failure, process = last_failure(
        sorted((line for file in files for line in file.lines), key=lambda line: line.at_ns)
    )
    if failure is None:
        return LogEnd()
    kept = list(failure.lines)
    if process[0].msg == STARTING:
        kept.append(replace(process[0], fields={"name": process[0].fields.get("name", "")}))
    if name and _name_in(kept) not in {"", scrubbed(name)}:
        return LogEnd()  # another member runs on the same machine, or the address is that of a tunnel
    lines = tuple(replace(line, number=0) for line in sorted(kept, key=lambda line: (line.at_ns, line.msg != STARTING)))
    return LogEnd(lines, max(0, (now_ns - process[-1].at_ns) // NS))


def _name_in(lines: Iterable[LogLine]) -> str:
    """Return the name of the member that wrote the lines; "" if they do not have it."""
    for line in lines:
        if line.msg == STARTING:
            return str(line.fields.get("name", ""))
        if found := _NAME.search(str(line.fields.get("local-member-attributes"))):
            return found[1]
    return ""


def reason_in(end: LogEnd) -> str:
    """Return a sentence about why the member does not start; "" if the lines do not show that."""
    failure = find_failure(end.lines) if end.lines else None
    if failure is None:
        return ""
    text = failure.text(safe_name(_name_in(end.lines) or "etcd"))
    return f"{text} That was {age_text(end.age_s * NS)} ago." if end.age_s > _OLD_S else text


def with_log_end(report: MemberReport, end: LogEnd, observation: Observation) -> MemberReport:
    """Return the report with the condition that the lines prove."""
    failure = find_failure(end.lines) if end.lines else None
    if failure is None:
        return replace(report, conditions=()) if report.conditions else report

    node = report.node or safe_name(_name_in(end.lines) or "etcd")
    may_be_outdated = report.status is None and end.age_s > _OLD_S
    condition = ProvedCondition(
        cause=failure.cause,
        nodes=(node,),
        text=failure.text(node),
        evidence=(observation,),
        since_ns=None if report.status is None else report.status.at_ns,
        is_probable=failure.is_probable or may_be_outdated,
        detail=failure.quote,
    )
    return replace(report, conditions=(condition,))
