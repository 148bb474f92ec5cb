"""Saves a part of the recording as a file, or as an incident report."""

import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import tzinfo
from functools import partial
from pathlib import Path
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QButtonGroup, QRadioButton, QWidget

from helios_desktop.core.cluster.incidents.description import IncidentDescription
from helios_desktop.core.journal.files import CancelledError, RecordingError
from helios_desktop.core.journal.manifest import Manifest
from helios_desktop.core.journal.paths import RECORDING_SUFFIX
from helios_desktop.core.model.formatting import (
    TimeStyle,
    clock_style,
    count_text,
    date_time_text,
    size_text,
    zone_label,
    zone_of,
)
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.timestamps import NS, EpochNs
from helios_desktop.core.recordings.saving import Creator, save
from helios_desktop.core.system.atomic_file import ExportCancelled, ExportError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import IsCancelled, Progress, run_with_progress
from helios_desktop.core.system.version import program_version
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import add_row, make_form
from helios_desktop.qt.widgets.labels import make_label, make_note
from helios_desktop.qt.widgets.writing_dialog import Write, WritingDialog, WritingError, default_path, radio_rows

BoundsNs = tuple[EpochNs | None, EpochNs | None]
"""The start (inclusive) and the end (exclusive) in ns; None for no limit."""


@dataclass(frozen=True)
class TimeSpanOption:
    """A time range that `SaveDialog` offers.

    Attributes:
        text: The label of the radio button.
        span: Start (inclusive) and end (exclusive); None for no limit.
        detail: Shown fainter after the label.
        is_default: The option is selected initially.
    """

    text: str
    span: BoundsNs
    detail: str = ""
    is_default: bool = False


@dataclass(frozen=True)
class FileKind:
    """What a `SaveDialog` writes.

    Attributes:
        title: The title of the dialog.
        explanation: Sentences about the contents of the file.
        suffix: The file extension, with its dot.
    """

    title: str
    explanation: str
    suffix: str


WriteSpan = Callable[[BoundsNs, Path, Progress, IsCancelled], Awaitable[str]]
"""Writes the file for a time range, like a `Write`."""


class SaveDialog(WritingDialog):
    """Asks for a time range of a recording and a file name, and writes the file.

    Args:
        kind: The texts of the dialog.
        choices: The time ranges, of which one must be the default.
        path: The suggested file.
        write: Writes the chosen range, and returns the sentence to show. It raises `WritingError` on failure.
        tasks: Runs the writing.
        parent: A widget of the window that the dialog belongs to.
    """

    def __init__(
        self,
        kind: FileKind,
        choices: tuple[TimeSpanOption, ...],
        path: Path,
        write: WriteSpan,
        tasks: Tasks,
        parent: QWidget,
    ) -> None:
        super().__init__(kind.title, path, self._write_chosen, tasks, parent)
        self._write_span = write
        self._spans = choices
        self.spans = QButtonGroup(self)
        self._build(kind)

    def _write_chosen(self) -> Write:
        span = self._spans[self.spans.checkedId()].span
        return partial(self._write_span, span)

    def _build(self, kind: FileKind) -> None:
        rows = []
        for row, choice in enumerate(self._spans):
            span = QRadioButton(choice.text)
            span.setChecked(choice.is_default)
            span.setAccessibleDescription(choice.detail)
            self.spans.addButton(span, row)
            if choice.is_default:
                span.setFocus()
            rows.append((span, make_label(choice.detail, kind="faint")))
        self.body.addWidget(make_note(kind.explanation))
        form = make_form()
        add_row(form, "Time range", self.spans.button(0), radio_rows(rows))
        self.lay_out(form, choices=tuple(self.spans.buttons()))


REPORT_SUFFIX: Final = ".html"
Range = tuple[EpochNs, EpochNs]
_MINUTE_NS: Final = 60 * NS

_WriteFrom = Callable[[Path, BoundsNs, Path, Progress, IsCancelled], Awaitable[str]]
"""Creates a file from the recording."""


class SaveController:
    """Opens the dialogs that save a recording or an incident report.

    Args:
        window: The parent of the dialogs.
        tasks: Runs the writing.
        view: Supplies the journal or recording to save from.
        show_error: Called with a sentence if there is nothing to save.
        saved: Called with the path of each new recording.
    """

    def __init__(
        self,
        window: QWidget,
        tasks: Tasks,
        view: ViewContext,
        show_error: Callable[[str], None],
        saved: Callable[[Path], None],
    ) -> None:
        self._window = window
        self._tasks = tasks
        self._view = view
        self._show_error = show_error
        self._saved = saved

    def save_recording(
        self, selected: Range | None, view: Range | None, description: IncidentDescription | None
    ) -> SaveDialog | None:
        """Open and return the dialog that saves a recording. If nothing is recorded, show an error and return None.

        Args:
            selected: Start and end of the user's selection, to offer as the default; or None.
            view: Start and end of the graphs' visible range, to offer too; or None.
            description: The shown incident, whose period is offered first; or None.
        """
        kind = FileKind(
            "Save a recording",
            "One file with all recorded data, bookmarks and notes. It never contains passwords or tokens.",
            RECORDING_SUFFIX,
        )
        return self._open(kind, self._save, selected, view, description)

    def write_report(
        self, selected: Range | None, view: Range | None, description: IncidentDescription | None
    ) -> SaveDialog | None:
        """Open and return the dialog that writes a report. If nothing is recorded, show an error and return None.

        Args:
            selected: Start and end of the user's selection, to offer as the default; or None.
            view: Start and end of the graphs' visible range, to offer too; or None.
            description: The shown incident, whose period is offered first; or None.
        """
        kind = FileKind(
            "Incident report",
            "One HTML page with the graphs, the evidence and what to do. It opens and prints in any browser.",
            REPORT_SUFFIX,
        )
        return self._open(kind, partial(_report, zone_of(self._view.times), description), selected, view, description)

    async def _save(
        self, source: Path, span: BoundsNs, path: Path, progress: Progress, is_cancelled: IsCancelled
    ) -> str:
        message = await _save(source, span, path, progress, is_cancelled)
        self._saved(path)
        return message

    def _open(
        self,
        kind: FileKind,
        write_from: _WriteFrom,
        selected: Range | None,
        view: Range | None,
        description: IncidentDescription | None,
    ) -> SaveDialog | None:
        source = self._view.source
        recording_path = None if source is None else source.recording_path
        if source is None or recording_path is None:
            self._show_error("Nothing to save: nothing is recorded for this cluster.")
            return None
        choices = time_span_options(
            self._view.end_ns,
            selected,
            view,
            self._view.times,
            is_opened=self._view.live is None,
            description=description,
        )
        path, write = default_path(source, kind.suffix), partial(write_from, recording_path)
        dialog = SaveDialog(kind, choices, path, write, self._tasks, self._window)
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.written.connect(self._view.file_written)
        dialog.open()
        return dialog


def time_span_options(
    end_ns: EpochNs,
    selected: Range | None,
    view: Range | None,
    style: TimeStyle,
    *,
    is_opened: bool = False,
    description: IncidentDescription | None = None,
) -> tuple[TimeSpanOption, ...]:
    """Return the time ranges to offer for saving. Exactly one is the default.

    Args:
        end_ns: Where *Last 5 minutes* and *Last 30 minutes* end.
        selected: Start and end of the range that the user selected, if any. It is the default.
        view: The visible range of the graphs; None to leave it out.
        style: The time format.
        is_opened: The source is an opened recording, which is already limited to what matters. Without a selection or
            an incident, the default is then everything instead of 30 minutes.
        description: The incident that the window shows, if any. It is offered first.
    """
    style = clock_style(style)
    # The default is what the user has chosen, or else the last half hour, which an incident seldom exceeds.
    is_chosen = selected is not None or description is not None
    default_minutes = 0 if is_chosen or is_opened else 30
    found = []
    if description is not None:
        detail = _span_text(description.range_ns, style)
        found.append(TimeSpanOption("Around this incident", description.range_ns, detail, is_default=selected is None))
    if selected is not None:
        found.append(TimeSpanOption("Selected range", selected, _span_text(selected, style), is_default=True))
    for minutes in (5, 30):
        text = f"Last {plural(minutes, 'minute')}"
        since_ns = end_ns - minutes * _MINUTE_NS
        detail = f"until {date_time_text(end_ns, style, with_zone=True)}"
        found.append(TimeSpanOption(text, (since_ns, end_ns + 1), detail, is_default=minutes == default_minutes))
    if view is not None:
        found.append(TimeSpanOption("Visible range of the graphs", view, _span_text(view, style)))
    found.append(TimeSpanOption("Everything recorded", (None, None), is_default=is_opened and not is_chosen))
    return tuple(found)


async def _save(source: Path, span: BoundsNs, path: Path, progress: Progress, is_cancelled: IsCancelled) -> str:
    def work(report_progress: Progress, should_stop: IsCancelled) -> tuple[Manifest, int]:
        if path.resolve() == source.resolve():
            raise WritingError("This is the open recording. Choose another name.")
        creator = Creator(program_version(), time.time_ns())
        manifest = save(
            source,
            path,
            creator,
            since_ns=span[0],
            until_ns=span[1],
            progress=report_progress,
            is_cancelled=should_stop,
        )
        return manifest, path.stat().st_size

    try:
        manifest, size = await run_with_progress(work, progress=progress, should_stop=is_cancelled)
    except CancelledError:
        raise WritingError("Cancelled; no file was written.", is_cancelled=True) from None
    except RecordingError as error:
        raise WritingError(str(error)) from error
    return f"Saved {count_text(manifest.events, 'event')} to {path} ({size_text(size)})."


async def _report(
    zone: tzinfo | None,
    description: IncidentDescription | None,
    source: Path,
    span: BoundsNs,
    path: Path,
    progress: Progress,
    is_cancelled: IsCancelled,
) -> str:
    def work(report_progress: Progress, should_stop: IsCancelled) -> None:
        # The report module is slow to import, and rarely needed.
        from helios_desktop.core.export.report import write_report  # noqa: PLC0415 - see above

        write_report(
            path,
            source,
            zone=zone,
            progress=report_progress,
            is_cancelled=should_stop,
            since_ns=span[0],
            until_ns=span[1],
            about=description.incident.key if description is not None and span == description.range_ns else None,
        )

    try:
        await run_with_progress(work, progress=progress, should_stop=is_cancelled)
    except ExportCancelled as error:
        raise WritingError(str(error), is_cancelled=True) from None
    except (ExportError, RecordingError) as error:
        raise WritingError(str(error)) from error
    return f"Report saved to {path}."


def _span_text(span: Range, style: TimeStyle) -> str:
    since, until = (date_time_text(at_ns, style) for at_ns in span)
    return f"{since} to {until} {zone_label(style, span[1])}"
