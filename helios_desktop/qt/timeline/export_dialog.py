"""The export dialog: which events, in which format, and the first rows of the file."""

import asyncio
import csv
import time
from collections.abc import Coroutine, Sequence
from datetime import UTC, tzinfo
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple

from PySide6.QtGui import QGuiApplication
from PySide6.QtWidgets import (
    QButtonGroup,
    QCheckBox,
    QLayout,
    QPlainTextEdit,
    QPushButton,
    QRadioButton,
    QWidget,
)

from helios_desktop.core.export.csv_columns import CSV_COLUMNS, csv_header
from helios_desktop.core.export.event_source import EventSource, source_of
from helios_desktop.core.export.events_file import (
    Exported,
    ExportRequest,
    Format,
    count_events,
    first_lines,
    write_export,
)
from helios_desktop.core.export.timeline_row import TimelineRow
from helios_desktop.core.model.event_filter import EventFilter, without_periodic
from helios_desktop.core.model.event_types import PERIODIC_LEFT_OUT, PERIODIC_TYPES
from helios_desktop.core.model.formatting import TimeStyle, count_text, size_text
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.system.atomic_file import ExportCancelled, ExportError
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import IsCancelled, Progress, run_with_progress
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import add_row, make_form, stacked
from helios_desktop.qt.widgets.fields import Segments
from helios_desktop.qt.widgets.labels import make_label
from helios_desktop.qt.widgets.writing_dialog import (
    Write,
    WritingDialog,
    WritingError,
    default_path,
    radio_rows,
    row_of,
)

MAX_COPIED: Final = 2_000
_PREVIEW_ROWS: Final = 6
_COLUMNS: Final = ("time", "node", "summary")
"""Columns of a table that the preview shows."""


class ExportScope(NamedTuple):
    """A choice of events, with its name. With `rows`, exactly these are exported, which may not be all matches."""

    name: str
    event_filter: EventFilter
    rows: Sequence[TimelineRow] | None = None
    is_complete: bool = True


class ExportDialog(WritingDialog):
    """Exports from the journal, or from the recording that is replayed, including events that are not written yet."""

    def __init__(
        self,
        source: ClusterSource,
        view: ViewContext,
        tasks: Tasks,
        scopes: Sequence[ExportScope],
        parent: QWidget | None = None,
    ) -> None:
        path = default_path(source, Format.CSV.suffix)
        super().__init__("Export", path, self._write_chosen, tasks, parent)
        self._source = source
        self._running: dict[str, asyncio.Task[None]] = {}
        self._counts: dict[EventFilter, int] = {}
        self._row_size = 0.0
        self._scopes = tuple(scopes)
        self.scopes = [QRadioButton(scope.name) for scope in scopes]
        self.counts = [make_label(kind="faint") for _scope in scopes]
        self.formats = Segments(
            {
                Format.CSV: "CSV",
                Format.MARKDOWN: "Markdown",
                Format.EVENTS: "JSON Lines",
                Format.LOG: "Log",
                Format.FRAMES: "Raw messages",
            }
        )
        self.is_utc = QCheckBox("Times in UTC")
        self.has_periodic = QCheckBox("Include periodic messages")
        self.periodic_note = make_label(kind="faint")
        self.preview = QPlainTextEdit()
        self.preview_note = make_label(kind="faint")
        self.size_note = make_label(kind="dim")
        self.copy = QPushButton("Copy")
        self.written.connect(view.file_written)
        self._build(view)
        self._changed()

    def done(self, result: int) -> None:
        """Cancel what is being counted and read."""
        for task in self._running.values():
            task.cancel()
        super().done(result)

    @property
    def scope(self) -> ExportScope:
        """The selected events."""
        scope = next(scope for scope, button in zip(self._scopes, self.scopes, strict=True) if button.isChecked())
        return scope._replace(event_filter=self._filter_of(scope))

    def _filter_of(self, scope: ExportScope) -> EventFilter:
        is_whole = scope.rows is not None or self.has_periodic.isChecked() or not self.format.has_events
        return scope.event_filter if is_whole else without_periodic(scope.event_filter)

    @property
    def format(self) -> Format:
        """The selected format."""
        return Format(self.formats.value)

    @property
    def zone(self) -> tzinfo | None:
        """The time zone of the file; None for local time."""
        return UTC if self.is_utc.isChecked() else None

    # Background work

    def _run(self, name: str, work: Coroutine[Any, Any, None]) -> None:
        """Start a task, and cancel the previous one with this name."""
        before = self._running.get(name)
        if before is not None:
            before.cancel()
        self._running[name] = self._tasks.start(work)

    async def _count(self) -> None:
        source = source_of(self._source)
        for scope, label in zip(self._scopes, self.counts, strict=True):
            if scope.rows is not None:
                label.setText(count_text(len(scope.rows), "row"))
                continue
            event_filter = self._filter_of(scope)
            if event_filter not in self._counts:
                label.clear()
                work = partial(count_events, source, event_filter)
                try:
                    count = await run_with_progress(work, progress=lambda _done: None)
                except ExportError:
                    return  # the preview says why
                self._counts[event_filter] = count
            label.setText(count_text(self._counts[event_filter], "event"))
            self._show_size()

    def _changed(self) -> None:
        self.path.setText(str(Path(self.path.text()).with_suffix(self.format.suffix)))
        self.is_utc.setEnabled(self.format.has_zone)
        self.is_utc.setToolTip("" if self.format.has_zone else "This format always uses UTC")
        self.has_periodic.setEnabled(self.format.has_events and self.scope.rows is None)
        self.has_periodic.setToolTip("" if self.format.has_events else "Raw messages always include them")
        self.periodic_note.setText(PERIODIC_LEFT_OUT if self.scope.event_filter.hidden_types >= PERIODIC_TYPES else "")
        self._show_preview()
        self._run("count", self._count())

    def _show_preview(self) -> None:
        self.write.setEnabled(False)
        self.copy.setEnabled(False)
        self._run("preview", self._preview(self._request()))

    async def _preview(self, request: ExportRequest) -> None:
        try:
            lines = await self._lines(request, _PREVIEW_ROWS)
        except ExportError as error:
            self.preview.setPlainText(str(error))
            self.preview_note.clear()
            return
        self._row_size = sum(map(len, lines)) / max(1, len(lines))
        is_table = request.format is Format.CSV
        self.preview.setPlainText(_as_table(lines) if is_table and lines else "".join(lines).rstrip())
        self.write.setEnabled(bool(lines) and not self.is_writing)
        self.copy.setEnabled(bool(lines))
        self._show_size()
        if not lines:
            self.preview.setPlainText("Nothing to export: no events match the filter.")

    def _request(self) -> ExportRequest:
        scope = self.scope
        return ExportRequest(self.format, time.time_ns(), scope.event_filter, self.zone, scope.is_complete, scope.rows)

    async def _lines(self, request: ExportRequest, limit: int) -> Sequence[str]:
        read = partial(first_lines, source_of(self._source), request, limit)
        return await run_with_progress(lambda _progress, is_cancelled: read(is_cancelled), progress=lambda _done: None)

    def _show_size(self) -> None:
        """Write how much of the file the preview shows, and how long the file will be."""
        scope = self.scope
        count = self._counts.get(scope.event_filter) if scope.rows is None else len(scope.rows)
        if count is None or not self._row_size:
            self.preview_note.clear()
            self.size_note.clear()
            return
        shown = min(count, _PREVIEW_ROWS)
        note = f"first {shown} of {count_text(count)} rows"
        if self.format is Format.CSV:
            note = f"{note}, {len(_COLUMNS)} of {len(CSV_COLUMNS)} columns"
        self.preview_note.setText(note if self.format.has_events else "")
        self.size_note.setText(f"{count_text(count, 'event')}, about {size_text(round(count * self._row_size))}")

    def _copy(self) -> None:
        self._run("copy", self._copy_lines(self._request()))

    async def _copy_lines(self, request: ExportRequest) -> None:
        lines = await self._lines(request, MAX_COPIED + 1)
        if len(lines) > MAX_COPIED:
            self.message.setText(
                f"Too many events for the clipboard (maximum {count_text(MAX_COPIED)}). Save them to a file instead."
            )
            return
        QGuiApplication.clipboard().setText(request.format.header + "".join(lines))
        self.message.setText("Copied.")

    def _write_chosen(self) -> Write:
        return partial(_export, source_of(self._source), self._request())

    # Layout

    def _build(self, view: ViewContext) -> None:
        scopes = QButtonGroup(self)
        for scope in self.scopes:
            scopes.addButton(scope)
        self.scopes[0].setChecked(True)
        self.formats.show_value(Format.CSV)
        self.is_utc.setChecked(view.times is TimeStyle.UTC)
        self.preview.setReadOnly(True)
        self.preview.setProperty("kind", "preview")
        self.preview.setFont(view.theme.mono)
        self.preview.document().setDocumentMargin(12)
        self.preview.setLineWrapMode(QPlainTextEdit.LineWrapMode.NoWrap)
        self.preview.setAccessibleName("Preview")
        self.preview.setTabChangesFocus(True)
        self.preview.setFixedHeight(160)
        form = make_form()
        add_row(form, "Events", self.scopes[0], radio_rows(zip(self.scopes, self.counts, strict=True)))
        add_row(form, "Format", self.formats)
        options = stacked(row_of(self.is_utc, self.has_periodic), self.periodic_note, spacing=0)
        add_row(form, "Options", self.is_utc, options)
        parts: list[QWidget | QLayout] = [row_of(make_label("Preview", kind="dim"), self.preview_note), self.preview]
        dropped = source_of(self._source).dropped
        if dropped:
            sentence = f"{count_text(dropped)} older events were deleted by retention and cannot be exported."
            parts.append(make_label(sentence, kind="dim"))
        self.lay_out(
            form,
            *parts,
            choices=(*self.scopes, self.formats, self.is_utc, self.has_periodic),
            left=(self.copy, self.size_note),
        )
        scopes.buttonClicked.connect(self._changed)
        self.formats.chosen.connect(self._changed)
        self.is_utc.clicked.connect(self._changed)
        self.has_periodic.clicked.connect(self._changed)
        self.copy.clicked.connect(self._copy)


def _as_table(lines: Sequence[str]) -> str:
    """Return the main columns of CSV lines, aligned."""
    rows = list(csv.DictReader([csv_header(), *lines]))
    names = [name for name in _COLUMNS if rows and name in rows[0]]
    table = [names, *([row[name] for name in names] for row in rows)]
    widths = [max(len(cells[at]) for cells in table) for at in range(len(names))]
    return "\n".join(
        "  ".join(cell.ljust(width) for cell, width in zip(cells, widths, strict=True)).rstrip() for cells in table
    )


async def _export(
    source: EventSource, request: ExportRequest, path: Path, progress: Progress, is_cancelled: IsCancelled
) -> str:
    def work(report: Progress, should_stop: IsCancelled) -> Exported:
        return write_export(path, source, request, progress=report, is_cancelled=should_stop)

    try:
        exported = await run_with_progress(work, progress=progress, should_stop=is_cancelled)
    except ExportError as error:
        raise WritingError(str(error), is_cancelled=isinstance(error, ExportCancelled)) from None
    rows = count_text(exported.count, "event" if request.format.has_events else "raw message")
    done = f"Exported {rows} to {path}"
    return f"{done}. {exported.warning}" if exported.warning else done
