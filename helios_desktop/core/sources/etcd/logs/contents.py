"""What log files say about a cluster: its observations, and the remarks for the user."""

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.sentences import members_text, plural
from helios_desktop.core.sources.etcd.logs.files import LogError, read_files
from helios_desktop.core.sources.etcd.logs.hindsight import read_history
from helios_desktop.core.sources.etcd.logs.history import LogHistory
from helios_desktop.core.sources.etcd.logs.line import LogFile, LogLine
from helios_desktop.core.sources.etcd.logs.observations import observations_of
from helios_desktop.core.sources.source import FileContents, FilesError, OnProgress

_MAX_FILE_REMARKS: Final = 5


def read_contents(paths: Sequence[Path], on_progress: OnProgress) -> FileContents:
    """Return the cluster about which the logs say most. Raises `FilesError`."""
    try:
        files = read_files(paths, on_progress)
    except LogError as error:
        raise FilesError(str(error)) from error
    histories = [one for one in read_history(files) if any(member.covered for member in one.members)]
    if not histories:
        raise FilesError(
            "These logs do not show any member of a cluster: they have no line about a start, an election or a fault. "
            "Add the older files of the same members."
        )
    history, *others = histories
    names = members_text([member.name for member in history.members if member.covered])
    remarks = (
        *_file_remarks(files),
        *_missing_members(history),
        *history.remarks,
        *map(_other_cluster, others[:_MAX_FILE_REMARKS]),
    )
    folder = _common_folder(paths)
    remarks = tuple(remark.replace(folder, "") for remark in remarks)
    return FileContents(f"Logs of {names}", observations_of(_without_folder(history, folder)), remarks)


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
    yield f"Read {plural(sum(file.total for file in files), 'line')} of etcd from {plural(len(logs), 'file')}."
    if unreadable := sum(file.unreadable for file in files):
        yield f"{plural(unreadable, 'line')} could not be read."
    remarks = [
        f"{file.name}: {file.remark}"
        if file.name in logs
        else f"Skipped {file.name}. {file.remark or 'It is not an etcd log.'}"
        for file in files
        if file.remark or file.name not in logs
    ]
    remarks = list(dict.fromkeys(remarks))
    yield from remarks[:_MAX_FILE_REMARKS]
    if more := len(remarks[_MAX_FILE_REMARKS:]):
        yield f"Not listed: {plural(more, 'more file')} with a remark."


def _missing_members(history: LogHistory) -> Iterator[str]:
    if names := [member.name for member in history.members if not member.covered]:
        yield f"There is no log of {members_text(names)}. With the logs of all members, more causes can be named."


def _other_cluster(history: LogHistory) -> str:
    names = members_text([member.name for member in history.members if member.covered])
    return f"Left out: the logs of {names} from another cluster ({history.cluster_id}). Open them separately."
