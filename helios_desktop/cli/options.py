"""The command line as data: what `arguments.parse` returns."""

import difflib
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import tzinfo
from enum import StrEnum
from pathlib import Path
from typing import Final

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.export.events_file import Format
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.recordings.time_arguments import Instant
from helios_desktop.core.sources.check import WATCH_S
from helios_desktop.core.sources.registry import SOURCES
from helios_gateway.demo_cluster import DemoOptions


class Command(StrEnum):
    """What to do with the source."""

    WINDOW = "window"
    TAIL = "tail"
    INCIDENTS = "incidents"
    EXPORT = "export"
    CHECK = "check"
    RECORD = "record"
    FETCH = "fetch"
    REPORT = "report"
    INFO = "info"
    TRIM = "trim"
    MERGE = "merge"
    CHANGES = "changes"
    DOCTOR = "doctor"


COMMANDS: Final = ("replay", *(command.value for command in Command if command is not Command.WINDOW))
"""The names of all commands."""


def command_like(word: str) -> str:
    """Return the command that is spelled like `word`, or "" if there is none."""
    if word in SOURCES:
        return ""  # `etcd` is spelled like `fetch`
    return next(iter(difflib.get_close_matches(word, COMMANDS, 1)), "")


@dataclass(frozen=True)
class TimeRange:
    """A part of a recording: from `since` on, and before `until`. None means no limit."""

    since: Instant | None = None
    until: Instant | None = None

    @property
    def is_open(self) -> bool:
        """Whether there is no limit."""
        return self.since is None and self.until is None


WHOLE_RECORDING: Final = TimeRange()
ALL_EVENTS: Final = EventFilter()


@dataclass(frozen=True)
class TailOptions:
    """Options of `tail` and `incidents`.

    is_raw: write the received messages unchanged; only for `tail`
    events: which events to write; it has no time limits. Only for `tail`
    for_s:  stop after this many seconds; None means never
    bounds: which part of a recording to write
    """

    as_json: bool = False
    is_raw: bool = False
    events: EventFilter = ALL_EVENTS
    for_s: float | None = None
    bounds: TimeRange = WHOLE_RECORDING


@dataclass(frozen=True)
class ExportOptions:
    """Options of `export` and `report`.

    format: None for the incident report
    for_s:  how long to record a live cluster
    types:  which types of events to write; None means all
    zone:   the time zone; None means local time
    """

    path: Path
    format: Format | None
    for_s: float | None = None
    types: frozenset[str] | None = None
    zone: tzinfo | None = None
    bounds: TimeRange = WHOLE_RECORDING


@dataclass(frozen=True)
class RecordOptions:
    """Options of `record`. If `for_s` is None, it records until it is stopped."""

    path: Path
    for_s: float | None = None
    overwrites: bool = False
    is_anonymised: bool = False


@dataclass(frozen=True)
class FetchOptions:
    """Options of `fetch`. Times are those of the gateway's recording."""

    path: Path
    bounds: TimeRange = WHOLE_RECORDING
    zone: tzinfo | None = None
    overwrites: bool = False


@dataclass(frozen=True)
class InfoOptions:
    """Options of `info`."""

    as_json: bool = False
    checks_integrity: bool = False


@dataclass(frozen=True)
class ChangesOptions:
    """Options of `changes`: compare the beginning and the end of `bounds`."""

    as_json: bool = False
    zone: tzinfo | None = None
    bounds: TimeRange = WHOLE_RECORDING


@dataclass(frozen=True)
class CopyOptions:
    """Options of `trim` and `merge`, which create a recording from others.

    is_recovery:    copy all that can still be read of a damaged recording
    is_one_cluster: merge recordings although their clusters have different names
    """

    sources: tuple[Path, ...]
    path: Path
    bounds: TimeRange = WHOLE_RECORDING
    zone: tzinfo | None = None
    is_anonymised: bool = False
    is_recovery: bool = False
    is_one_cluster: bool = False
    overwrites: bool = False


@dataclass(frozen=True)
class CheckOptions:
    """Options of `check`. It counts the received types of messages for `watch_s` seconds.

    compares_data: also compare the data of all members, which reads their whole databases
    """

    watch_s: float = WATCH_S
    as_json: bool = False
    compares_data: bool = False


@dataclass(frozen=True)
class BugReportOptions:
    """Options of `doctor --bundle`.

    shows_content: print the whole content, not only the names of the files
    is_confirmed:  write the file without asking
    has_hosts:     include the addresses of the saved clusters
    recording:     include this recording
    """

    path: Path
    shows_content: bool = False
    is_confirmed: bool = False
    has_hosts: bool = False
    recording: Path | None = None


@dataclass(frozen=True)
class DoctorOptions:
    """Options of `doctor`. `probes_display` is set in the process that tests Qt and writes the result as JSON."""

    as_json: bool = False
    bug_report: BugReportOptions | None = None
    probes_display: bool = False
    sends_test_alert: bool = False


@dataclass(frozen=True)
class WindowOptions:
    """How to open the window.

    screenshot:  save a picture of the window in this file after `after_s` seconds, and exit
    theme:       "" for the one in the settings
    link:        a `helios://` link, whose address the Connect dialog shows; "" if there is none
    """

    screenshot: Path | None = None
    after_s: float = 5.0
    width: int = 1280
    height: int = 800
    theme: str = ""
    falls_back_to_terminal: bool = False
    link: str = ""


@dataclass(frozen=True)
class Options:
    """The whole command line. Of the options of commands, only those of `command` are meaningful.

    recording:   the recording to read; `source` is empty then
    environment: passwords and tokens from the environment, by the names of their variables
    notifies:    send alerts to the webhook and the command in the settings; only for `tail` and `record`
    log_level:   the lowest level that is written to the log file
    """

    command: Command
    source: SourceOptions = field(default_factory=SourceOptions)
    recording: Path | None = None
    demo: DemoOptions = field(default_factory=DemoOptions)
    window: WindowOptions = field(default_factory=WindowOptions)
    tail: TailOptions = field(default_factory=TailOptions)
    export: ExportOptions | None = None
    check: CheckOptions = field(default_factory=CheckOptions)
    record: RecordOptions | None = None
    fetch: FetchOptions | None = None
    info: InfoOptions = field(default_factory=InfoOptions)
    copy: CopyOptions | None = None
    changes: ChangesOptions = field(default_factory=ChangesOptions)
    doctor: DoctorOptions = field(default_factory=DoctorOptions)
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    notifies: bool = False
    log_level: str = "info"

    @property
    def replay(self) -> Path | None:
        """The recording to show in the window; None for a live cluster."""
        return self.recording if self.command is Command.WINDOW else None
