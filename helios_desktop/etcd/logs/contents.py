"""What log files say about a cluster: its observations, and the remarks for the user."""

import os
import time
from collections.abc import Iterator, Mapping, Sequence
from datetime import UTC
from functools import partial
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.formatting import date_time_text
from helios_desktop.core.model.observation import ConnectionChange, Observation, Phase, connection_observation
from helios_desktop.core.model.sentences import members_text, plural
from helios_desktop.core.sources.source import FileContents, FilesError, OnProgress
from helios_desktop.etcd.logs.analysis import read_history
from helios_desktop.etcd.logs.history import LoggedMember, LogHistory
from helios_desktop.etcd.logs.observations import observations_of
from helios_desktop.etcd.logs.parse.files import read_files
from helios_desktop.etcd.logs.parse.line import LogFile, LogLine

_MAX_FILE_REMARKS: Final = 5


def read_contents(paths: Sequence[Path], on_progress: OnProgress) -> FileContents:
    """Return the cluster about which the logs say most. Raises `FilesError`."""
    files = read_files(paths, on_progress)
    histories = [history for history in read_history(files) if _logged_members(history)]
    if not histories:
        raise FilesError(
            "These logs do not show any member of a cluster: they have no line about a start, an election or a fault. "
            "Add the older files of the same members."
        )

    history, *others = histories
    remarks = (
        *_file_remarks(files),
        *_missing_members(history, others),
        *history.remarks,
        *map(_other_cluster, others[:_MAX_FILE_REMARKS]),
    )
    folder = _common_folder(paths)
    remarks = tuple(remark.replace(folder, "") for remark in remarks)

    layouts = {file.layout for file in files} - {""}
    layout = layouts.pop() if len(layouts) == 1 else ""
    observations = observations_of(_without_folder(history, folder), layout)
    names = members_text([member.name for member in _logged_members(history)])
    return FileContents(f"Logs of {names}", observations, remarks, history.warnings)


def contents_since(files: Sequence[LogFile], known: Mapping[str, str], since_ns: int) -> FileContents:
    """Return the past of a running cluster, as `MemberSource.read_past` does. For `known`, see `read_history`."""
    histories = [history for history in read_history(files, known) if _logged_members(history)]
    if not histories:
        return FileContents("", (), ("Nothing is known about the time before the connection.",))

    history = max(histories, key=lambda history: max(member.covered[-1][1] for member in _logged_members(history)))
    observations = _until_now(observations_of(_since(history, since_ns)), since_ns, time.time_ns())
    in_utc = partial(date_time_text, zone=UTC, with_zone=True)
    warnings = (f"In the logs: {row.line(in_utc)}" for row in history.warnings if row.last_ns >= since_ns)
    return FileContents("", observations, (*_file_remarks(files), *history.remarks, *warnings))


def _logged_members(history: LogHistory) -> list[LoggedMember]:
    return [member for member in history.members if member.covered]


def _since(history: LogHistory, since_ns: int) -> LogHistory:
    """Leave out what was over at that time. The newest state comes first, so that an older one is no change."""
    members = []
    for member in history.members:
        covered = tuple(span for span in member.covered if span[1] > since_ns)
        members.append(replace(member, covered=covered))

    first_steps = {step.member: replace(step, at_ns=since_ns) for step in history.steps if step.at_ns <= since_ns}
    steps = sorted(first_steps.values(), key=lambda step: step.term or 0, reverse=True)
    steps += (step for step in history.steps if step.at_ns > since_ns)

    faults = (fault for fault in history.faults if fault.until_ns is None or fault.until_ns > since_ns)
    outages = (outage for outage in history.outages if outage.ended_ns is None or outage.ended_ns.latest > since_ns)
    return replace(history, members=tuple(members), steps=tuple(steps), faults=tuple(faults), outages=tuple(outages))


def _until_now(observations: Iterator[Observation], since_ns: int, now_ns: int) -> Iterator[Observation]:
    """Yield the observations within these times, and then close an observer, which ends the past."""
    observer = ""
    at_ns = since_ns
    for observation in observations:
        observer = observer or observation.observer
        at_ns = max(since_ns, min(observation.received_ns, now_ns))
        yield replace(observation, received_ns=at_ns)
    if observer:
        yield connection_observation(observer, 1, at_ns, ConnectionChange(Phase.CLOSED))


def _common_folder(paths: Sequence[Path]) -> str:
    """Return the beginning of absolute paths that they share. It is long, and a report should not show it."""
    if not all(path.is_absolute() and path.drive == paths[0].drive for path in paths):
        return ""
    folder = Path(os.path.commonpath([path.parent for path in paths]))
    return f"{folder}{os.sep}" if folder.name else ""


def _without_folder(history: LogHistory, folder: str) -> LogHistory:
    def short(line: LogLine) -> LogLine:
        return replace(line, file=line.file.removeprefix(folder))

    return replace(
        history,
        steps=tuple(replace(step, line=short(step.line)) for step in history.steps),
        faults=tuple(replace(fault, lines=tuple(map(short, fault.lines))) for fault in history.faults),
    )


def _file_remarks(files: Sequence[LogFile]) -> Iterator[str]:
    logs = {file.name for file in files if file.total}
    yield f"Read {plural(sum(file.total for file in files), 'log line')} from {plural(len(logs), 'file')}."
    if unreadable := sum(file.unreadable for file in files):
        yield f"{plural(unreadable, 'line')} could not be read."

    without_remark = dict.fromkeys(file.name for file in files if not file.remark)
    other_files = [name for name in without_remark if name not in logs]
    if other_files:
        reason = "it is not an etcd log" if len(other_files) == 1 else "they are not etcd logs"
        yield f"Skipped {members_text(other_files)}: {reason}."

    # Files with the same remark share one sentence.
    names_by_remark: dict[tuple[str, str], list[str]] = {}
    for file in files:
        if file.remark:
            form = "{}: {}" if file.name in logs else "Skipped {}. {}"
            names_by_remark.setdefault((form, file.remark), []).append(file.name)
    remarks = [form.format(_each_of(names), remark) for (form, remark), names in names_by_remark.items()]
    yield from remarks[:_MAX_FILE_REMARKS]
    if len(remarks) > _MAX_FILE_REMARKS:
        yield f"Not listed: {plural(len(remarks) - _MAX_FILE_REMARKS, 'more remark')} about files."


def _each_of(names: Sequence[str]) -> str:
    first, *others = dict.fromkeys(names)  # a file has a `LogFile` for each etcd that wrote to it
    return f"{first} (likewise {members_text(others)})" if others else first


def _missing_members(history: LogHistory, others: Sequence[LogHistory]) -> Iterator[str]:
    logged_elsewhere = {member.member_id for other in others for member in _logged_members(other)}
    without_log = (member for member in history.members if not member.covered)
    names = [member.name for member in without_log if member.member_id not in logged_elsewhere]
    if names:
        yield f"There is no log of {members_text(names)}. Add the logs of all members to identify more causes."


def _other_cluster(history: LogHistory) -> str:
    names = members_text([member.name for member in _logged_members(history)])
    # Two clusters often have the same member names.
    where = f", as in {history.steps[0].line.file}" if history.steps else ""
    return f"Left out: the logs of {names} from another cluster ({history.cluster_id}){where}. Open them separately."
