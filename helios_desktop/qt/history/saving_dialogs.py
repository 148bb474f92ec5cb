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
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.monitor.cluster_source import ClusterSource, opened_recording
from helios_desktop.core.recordings.saving import Creator, save
from helios_desktop.core.system.atomic_file import ExportCancelled, ExportError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import UI_PAUSE_S, IsCancelled, Progress, run_with_progress
from helios_desktop.core.system.version import program_version
from helios_desktop.qt.widgets.dialogs import add_row, make_form
from helios_desktop.qt.widgets.labels import make_label, make_note
from helios_desktop.qt.widgets.writing_dialog import Write, WritingDialog, WritingError, default_path, radio_rows

Span = tuple[int | None, int | None]
"""The start (inclusive) and the end (exclusive) in ns; None for no limit."""


@dataclass(frozen=True)
class TimeSpanOption:
    """A time range that can be selected. `detail` is shown fainter; `is_first` selects it initially."""

    text: str
    span: Span
    detail: str = ""
    is_first: bool = False


@dataclass(frozen=True)
class Product:
    """The kind of file: its texts and its file extension."""

    title: str
    explanation: str
    suffix: str


Make = Callable[[Span, Path, Progress, IsCancelled], Awaitable[str]]
"""Makes it, as a `Write` does."""


class SaveDialog(WritingDialog):
    """Asks which part of a recording is wanted."""

    def __init__(
        self,
        product: Product,
        choices: tuple[TimeSpanOption, ...],
        path: Path,
        make: Make,
        tasks: Tasks,
        parent: QWidget,
    ) -> None:
        super().__init__(product.title, path, self._write_chosen, tasks, parent)
        self._product = product
        self._make = make
        self._spans = choices
        self.spans = QButtonGroup(self)
        self._build()

    def _write_chosen(self) -> Write:
        span = self._spans[self.spans.checkedId()].span
        return partial(self._make, span)

    def _build(self) -> None:
        rows = []
        for row, choice in enumerate(self._spans):
            span = QRadioButton(choice.text)
            span.setChecked(choice.is_first)
            span.setAccessibleDescription(choice.detail)
            self.spans.addButton(span, row)
            if choice.is_first:
                span.setFocus()
            rows.append((span, make_label(choice.detail, kind="faint")))
        self.body.addWidget(make_note(self._product.explanation))
        form = make_form()
        add_row(form, "Time range", self.spans.button(0), radio_rows(rows))
        self.lay_out(form, choices=tuple(self.spans.buttons()))


REPORT_SUFFIX: Final = ".html"
_MINUTE_NS: Final = 60 * NS

Range = tuple[int, int]
_MakeFrom = Callable[[Path, Span, Path, Progress, IsCancelled], Awaitable[str]]
"""Creates a file from the recording."""


class SaveController:
    """Opens the dialogs. `say` shows an error if there is nothing to save; `saved` is called with a new recording."""

    def __init__(
        self, window: QWidget, tasks: Tasks, say: Callable[[str], None], saved: Callable[[Path], None]
    ) -> None:
        self._window = window
        self._saved = saved
        self._tasks = tasks
        self._say = say
        self._watched: ClusterSource | None = None
        self._live: ClusterSource | None = None
        self._style = TimeStyle.UTC

    def set_source(self, watched: ClusterSource | None, live: ClusterSource | None) -> None:
        """Save from this source. `live` continues behind a replay, and may be the same source."""
        self._watched, self._live = watched, live

    def set_time_style(self, style: TimeStyle) -> None:
        """Use this format for times."""
        self._style = style

    def save_recording(self, chosen: Range | None, view: Range | None) -> SaveDialog | None:
        """Open the dialog for a recording; return None if nothing is recorded."""
        product = Product(
            "Save a recording",
            "One file with all recorded data, bookmarks and notes. It never contains passwords or tokens.",
            RECORDING_SUFFIX,
        )
        return self._open(product, self._save, chosen, view)

    def write_report(self, chosen: Range | None, view: Range | None) -> SaveDialog | None:
        """Open the dialog for a report; return None if nothing is recorded."""
        product = Product(
            "Incident report",
            "One HTML page with a summary, leaders, graphs, gaps and notes. It opens and prints in any browser.",
            REPORT_SUFFIX,
        )
        return self._open(product, partial(_report, zone_of(self._style)), chosen, view)

    async def _save(self, source: Path, span: Span, path: Path, progress: Progress, is_cancelled: IsCancelled) -> str:
        sentence = await _save(source, span, path, progress, is_cancelled)
        self._saved(path)
        return sentence

    def _open(
        self, product: Product, make_from: _MakeFrom, chosen: Range | None, view: Range | None
    ) -> SaveDialog | None:
        watched = self._watched
        history = None if watched is None else watched.history
        if watched is None or history is None:
            self._say("Nothing to save: nothing is recorded for this cluster.")
            return None
        opened = opened_recording(watched, self._live)
        end_ns = watched.now_ns() if opened is None else opened.last_ns
        choices = choices_of(end_ns, chosen, view, self._style, is_opened=opened is not None)
        path, make = default_path(watched, product.suffix), partial(make_from, history)
        dialog = SaveDialog(product, choices, path, make, self._tasks, self._window)
        dialog.setAttribute(Qt.WidgetAttribute.WA_DeleteOnClose)
        dialog.open()
        return dialog


def choices_of(
    end_ns: int, chosen: Range | None, view: Range | None, style: TimeStyle, *, is_opened: bool = False
) -> tuple[TimeSpanOption, ...]:
    """What one can save: the range that was chosen, the last minutes before `end_ns`, what is in view, everything.

    is_opened: it is a recording that was opened, which somebody has already cut to what matters
    """
    style = clock_style(style)
    # What was chosen is what is meant; else the last half hour, which an incident seldom exceeds.
    usual_minutes = 0 if chosen is not None or is_opened else 30
    found = []
    if chosen is not None:
        found.append(TimeSpanOption("Selected range", chosen, _span_words(chosen, style), is_first=True))
    for minutes in (5, 30):
        text = f"Last {plural(minutes, 'minute')}"
        since_ns = end_ns - minutes * _MINUTE_NS
        detail = f"until {date_time_text(end_ns, style, with_zone=True)}"
        found.append(TimeSpanOption(text, (since_ns, end_ns + 1), detail, is_first=minutes == usual_minutes))
    if view is not None:
        found.append(TimeSpanOption("Visible range of the history bar", view, _span_words(view, style)))
    found.append(TimeSpanOption("Everything recorded", (None, None), is_first=is_opened and chosen is None))
    return tuple(found)


async def _save(source: Path, span: Span, path: Path, progress: Progress, is_cancelled: IsCancelled) -> str:
    def work(report_progress: Progress, is_unwanted: IsCancelled) -> tuple[Manifest, int]:
        if path.resolve() == source.resolve():
            raise WritingError("This is the open recording. Choose another name.")
        creator = Creator(program_version(), time.time_ns())
        since_ns, until_ns = span
        made = save(
            source,
            path,
            creator,
            since_ns=since_ns,
            until_ns=until_ns,
            progress=report_progress,
            is_cancelled=is_unwanted,
        )
        return made, path.stat().st_size

    try:
        manifest, size = await run_with_progress(work, progress=progress, should_stop=is_cancelled, pause_s=UI_PAUSE_S)
    except CancelledError:
        raise WritingError("Cancelled; no file was written.", is_cancelled=True) from None
    except RecordingError as error:
        raise WritingError(str(error)) from error
    return (
        f"Saved {count_text(manifest.events)} event to {path} ({size_text(size)})."
        if manifest.events == 1
        else f"Saved {count_text(manifest.events)} events to {path} ({size_text(size)})."
    )


async def _report(
    zone: tzinfo | None, source: Path, span: Span, path: Path, progress: Progress, is_cancelled: IsCancelled
) -> str:
    def work(report_progress: Progress, is_unwanted: IsCancelled) -> None:
        # What makes the page takes long to load, and few ask for one.
        from helios_desktop.core.export.report import write_report  # noqa: PLC0415 - see above

        since_ns, until_ns = span
        write_report(
            path,
            source,
            zone=zone,
            progress=report_progress,
            is_cancelled=is_unwanted,
            since_ns=since_ns,
            until_ns=until_ns,
        )

    try:
        await run_with_progress(work, progress=progress, should_stop=is_cancelled, pause_s=UI_PAUSE_S)
    except ExportCancelled as error:
        raise WritingError(str(error), is_cancelled=True) from None
    except (ExportError, RecordingError) as error:
        raise WritingError(str(error)) from error
    return f"Report saved to {path}."


def _span_words(span: Range, style: TimeStyle) -> str:
    since, until = (date_time_text(at_ns, style) for at_ns in span)
    return f"{since} to {until} {zone_label(style, span[1])}"
