"""The start page: the ways to begin, the saved clusters with their last known state, and recent recordings."""

import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final, Literal

from PySide6.QtCore import QPoint, QPointF, QRectF, QSettings, QSize, Signal
from PySide6.QtGui import QKeySequence, QPainter, QPaintEvent, QResizeEvent, QShowEvent
from PySide6.QtWidgets import QHBoxLayout, QMenu, QVBoxLayout, QWidget

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.core.system.threads import in_thread
from helios_desktop.qt.clusters.saved_clusters import (
    RecordingRow,
    SavedClusterRow,
    read_history,
    read_recording,
    recent_recordings,
)
from helios_desktop.qt.style.icons import draw_symbol
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import PADDING, FlatButton, RowButton
from helios_desktop.qt.widgets.labels import make_label, make_note, show_text
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    draw_background,
    draw_focus,
    draw_paragraph,
    draw_text,
    enlarge,
    scale_of,
)
from helios_desktop.qt.window.layout import scroll_area

_TOP_PX: Final = 10
"""Between the headline's area and what is below it, as on the page of a cluster."""
_SMALL_CHOICE_PX: Final = 88
_BUTTON_PX: Final = 30


class StartPage(QWidget):
    """Call `set_busy` while a choice is being carried out, so that it cannot be made twice.

    journal_of: returns where a saved cluster is recorded
    """

    demo_requested = Signal()
    connect_requested = Signal()
    recording_requested = Signal()
    example_requested = Signal()
    all_requested = Signal(object)
    """The user wants to connect to these `SavedCluster`s."""
    saved_cluster_requested = Signal(object)
    """A `SavedCluster` was chosen."""
    edit_requested = Signal(object)
    """The user wants to edit this `SavedCluster`."""
    duplicate_requested = Signal(object)
    """The user wants a copy of this `SavedCluster`."""
    remove_requested = Signal(object)
    """The user wants to remove this `SavedCluster`."""
    discard_requested = Signal(object)
    """The user does not want to restore this `SavedCluster` of the last session."""
    file_requested = Signal(object)
    """The user wants to open the recording at this path."""

    def __init__(
        self, view: ViewContext, settings: QSettings, tasks: Tasks, journal_of: Callable[[SavedCluster], Path]
    ) -> None:
        super().__init__()
        self._view = view
        self._settings = settings
        self._tasks = tasks
        self._journal_of = journal_of
        self._listed: tuple[object, ...] = ()
        self._demo_signs: set[str] = set()
        self.settings = FlatButton("Settings", "settings")
        self.search = FlatButton("Search", "search", "Ctrl K")
        self.connect_all = FlatButton("Connect to all")
        self.undo = FlatButton()
        self.back = FlatButton()
        """Leads back to the cluster or recording that is open behind this page."""
        self.demo = StartChoice(
            view,
            ("play", "Try the demo", "Start demo"),
            "Three simulated nodes on this machine. Stop one, and see what happens.",
            "Three simulated nodes on this machine.",
            is_primary=True,
        )
        self.connect_ = StartChoice(
            view,
            ("arrow", "Connect to a cluster", "Connect…"),
            "You need the address of a Helios gateway, and a login. It also connects to etcd.",
            "Enter a server's address.",
        )
        self.recording = StartChoice(
            view,
            ("document", "Open a recording", "Open…"),
            "Replay a .helios file that someone sent you. Or drop it on this window.",
            "A .helios file. Or drop it on this window.",
        )
        self.example = FlatButton("Open an example", "play", "A recording of a real etcd whose disk becomes slow")
        self.problem = make_note(kind="problem")
        self.saved_clusters: list[SavedClusterRow] = []
        self.recordings: list[RecordingRow] = []
        self._content = QWidget()
        self._scroll = scroll_area(self._content)
        self._files_head = QWidget()
        self._open = FlatButton("Open…", "document")
        self._build()
        self.show_saved_clusters(())

    @property
    def headline(self) -> tuple[str, str]:
        """The headline, and the sentence below it."""
        if self._demo_signs:
            return "Starting the demo…", "Simulating its first ten minutes."
        if self.saved_clusters:
            return "Saved clusters", "Each cluster shows its last known state."
        sentence = "See its status, its latency and its events. Start with the demo, or with your own cluster."
        return "Watch a Helios cluster", sentence

    def show_demo_starting(self, sign: Literal["requested", "simulating"], *, is_true: bool) -> None:
        """Offer no choices while the command line has requested the demo, or while its past is being simulated."""
        if is_true != (sign in self._demo_signs):
            self._demo_signs ^= {sign}
            self._arrange()

    def offer_undo(self, removed: SavedCluster | None) -> None:
        """Offer to restore the cluster that was removed last; None if there is none."""
        self.undo.show_parts("" if removed is None else f"Undo: remove “{removed.name}”", "")
        self.undo.setShortcut(QKeySequence(QKeySequence.StandardKey.Undo))  # a new text resets it
        self._place()

    def take_focus(self) -> None:
        """Give the focus to the default choice."""
        (self.saved_clusters[0] if self.saved_clusters else self.demo).setFocus()

    def set_busy(self, is_busy: bool) -> None:
        """Disable all choices while one is being carried out."""
        for button in (*self._choices, self.connect_all, self.example, *self.saved_clusters, *self.recordings):
            button.setEnabled(not is_busy)

    def show_saved_clusters(
        self, saved_clusters: tuple[SavedCluster, ...], problem: str = "", waiting: tuple[SavedCluster, ...] = ()
    ) -> None:
        """List the saved clusters, and those that are `waiting` for the user to sign in, saved or not.

        `problem` says why the saved ones cannot be read.
        """
        if (saved_clusters, problem, waiting) == self._listed:
            return  # so that the focused row keeps the focus
        self._listed = saved_clusters, problem, waiting
        had_focus = any(row.hasFocus() for row in self.saved_clusters)
        awaited = {saved_cluster.id for saved_cluster in waiting}
        rows = (*saved_clusters, *(cluster for cluster in waiting if not cluster.id))
        for row in self.saved_clusters:
            row.deleteLater()
        self.saved_clusters = []
        for number, saved_cluster in enumerate(rows):
            row = SavedClusterRow(
                self._view, saved_cluster, is_first=not number, needs_login=saved_cluster.id in awaited
            )
            row.clicked.connect(partial(self._choose, saved_cluster))
            row.customContextMenuRequested.connect(partial(self._open_menu, row))
            row.remove_requested.connect(partial(self.remove_requested.emit, saved_cluster))
            self._rows.insertWidget(number, row)
            self.saved_clusters.append(row)
        show_text(self.problem, problem)
        self._arrange()
        if had_focus:
            self.take_focus()
        if self.isVisible():
            self._tasks.start(self._read_histories())

    def refresh(self) -> None:
        """Apply the current theme."""
        theme = self._view.theme
        for button in (self.settings, self.search):
            button.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)
        for button in self._headline_buttons:
            button.set_colours(theme.text, theme.text_tertiary, theme.accent, theme.surface)
        self.example.set_colours(theme.text, theme.text_secondary, theme.accent)
        self._open.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)
        self.update()

    def showEvent(self, event: QShowEvent) -> None:
        """Read the histories again: a cluster may just have been closed."""
        super().showEvent(event)
        source = self._view.source
        self.back.show_parts("" if source is None else f"Back to {source.config.name}", "", "Esc")
        self._place()
        self._tasks.start(self._read_histories())
        self._tasks.start(self._read_recordings())

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Place everything."""
        super().resizeEvent(event)
        self._place()

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the name of the program, the headline and its sentence."""
        painter, theme, measures = QPainter(self), self._view.theme, measures_for(self.window().width())
        painter.fillRect(self.rect(), theme.background)
        draw_text(painter, QPointF(MARGIN, measures.top_bar / 2), "Helios Desktop", theme.text, measures.body, SEMIBOLD)
        size = measures.headline
        middle = measures.top_bar + (24.0 if size < 40 else 38.0 if size < 50 else 44.0)
        headline, sentence = self.headline
        draw_text(painter, QPointF(MARGIN, middle), headline, theme.text, size, MEDIUM)
        middle += size / 2 + measures.title + (1 if size < 40 else 3)
        if not self.problem.text():
            room = self.width() - 2 * MARGIN
            draw_text(painter, QPointF(MARGIN, middle), sentence, theme.text_secondary, measures.title, width=room)

    # Reading files

    async def _read_histories(self) -> None:
        for row in tuple(self.saved_clusters):
            if not row.saved_cluster.id:
                continue
            history = await in_thread(partial(read_history, self._journal_of(row.saved_cluster)))
            if row in self.saved_clusters:
                row.show_history(history, time.time_ns())

    async def _read_recordings(self) -> None:
        found = []
        for recent in recent_recordings(self._settings):
            if not self.isVisible():
                return  # a cluster is shown now, which needs the processor
            if (recording := await in_thread(partial(read_recording, recent))) is not None:
                found.append(recording)
        if found == [row.recording for row in self.recordings]:
            return
        for row in self.recordings:
            row.deleteLater()
        self.recordings = []
        for recording in found:
            row = RecordingRow(self._view, recording, time.time_ns())
            row.clicked.connect(partial(self._open_file, recording.path))
            self._files.addWidget(row)
            self.recordings.append(row)
        self._arrange()

    # Layout

    @property
    def _choices(self) -> tuple["StartChoice", ...]:
        return self.demo, self.connect_, self.recording

    @property
    def _headline_buttons(self) -> tuple[FlatButton, ...]:
        """The buttons beside the headline, from right to left."""
        return self.back, self.connect_all, self.undo

    def _choose(self, saved_cluster: SavedCluster, _is_checked: bool = False) -> None:
        self.saved_cluster_requested.emit(saved_cluster)

    def _open_menu(self, row: SavedClusterRow, at: QPoint) -> None:
        self.menu(row).popup(row.mapToGlobal(at))

    def menu(self, row: SavedClusterRow) -> QMenu:
        """Return the context menu of a saved cluster. It is deleted when it closes."""
        menu = QMenu(self)
        menu.aboutToHide.connect(menu.deleteLater)
        menu.addAction("Connect", row.click)
        if row.saved_cluster.id:
            menu.addAction("Edit…", partial(self.edit_requested.emit, row.saved_cluster))
            menu.addAction("Duplicate", partial(self.duplicate_requested.emit, row.saved_cluster))
            menu.addAction("Remove", partial(self.remove_requested.emit, row.saved_cluster))
        if row.needs_login:
            menu.addAction("Do not restore this cluster", partial(self.discard_requested.emit, row.saved_cluster))
        return menu

    def _open_file(self, path: Path, _is_checked: bool = False) -> None:
        self.file_requested.emit(path)

    def _arrange(self) -> None:
        """Show the layout with saved clusters, or the one for the first start."""
        has_saved, has_files = bool(self.saved_clusters), bool(self.recordings)
        self._scroll.setVisible(has_saved or has_files)
        self._files_head.setVisible(has_files)
        self.connect_all.setVisible(len(self.saved_clusters) > 1)
        for choice in self._choices:
            choice.show_small(has_saved)
        self._place()
        self.update()

    def _place(self) -> None:
        width, height, measures = self.width(), self.height(), measures_for(self.window().width())
        right = width - MARGIN + PADDING
        for button in (self.search, self.settings):
            size = button.sizeHint()
            button.setGeometry(
                right - size.width(), (measures.top_bar - size.height()) // 2, size.width(), size.height()
            )
            right -= size.width() + 14
        right = width - MARGIN
        for button in (self.back, self.undo):
            button.setVisible(bool(button.text()))
        for button in self._headline_buttons:
            if not button.isHidden():
                size = button.sizeHint().boundedTo(QSize(width // 5, _BUTTON_PX))
                button.setGeometry(right - size.width(), measures.top_bar + 8, size.width(), size.height())
                right -= size.width() + PADDING
        top = measures.header + _TOP_PX
        self.problem.setVisible(bool(self.problem.text()))
        self.problem.setGeometry(MARGIN, measures.header - 42, width - 2 * MARGIN, 36)
        has_saved = bool(self.saved_clusters)
        shown = [self.demo, self.connect_, self.recording]
        if has_saved:
            # The list of recordings has a button that opens one.
            shown = [self.connect_, self.demo, *([] if self.recordings else [self.recording])]
        column = (width - 2 * (MARGIN - OUTDENT) + 8) / len(shown)
        tall = (
            round(_SMALL_CHOICE_PX * scale_of(self))
            if has_saved
            else max(choice.height_for(round(column) - 8) for choice in shown)
        )
        y = height - tall if has_saved else top
        for number, choice in enumerate(shown):
            choice.setGeometry(round(MARGIN - OUTDENT + number * column), y, round(column) - 8, tall)
        for choice in self._choices:
            choice.setVisible(choice in shown and not self._demo_signs)
        if has_saved:
            self._scroll.setGeometry(0, top, width, y - top - 8)
        else:
            top += tall + 2 * MARGIN
            size = self.example.sizeHint()
            self.example.setGeometry(MARGIN - PADDING, top, size.width(), size.height())
            top += size.height()
            self._scroll.setGeometry(0, top, width, height - top)
        self.example.setVisible(not (has_saved or self._demo_signs))

    def _build(self) -> None:
        for part in (self.settings, self.search, *self._headline_buttons, self.problem, self._scroll, self.example):
            part.setParent(self)
        for choice in self._choices:
            choice.setParent(self)
        for button in (*self._headline_buttons, self.example):
            button.set_font_size(13, MEDIUM)
            button.allow_shrinking(_BUTTON_PX)
        head = QHBoxLayout(self._files_head)
        head.setContentsMargins(MARGIN, 20, MARGIN - PADDING, 0)
        head.addWidget(make_label("Recordings", kind="heading"), 1)
        head.addWidget(self._open)
        column = QVBoxLayout(self._content)
        column.setContentsMargins(0, 0, 0, 0)
        column.setSpacing(0)
        self._rows, self._files = QVBoxLayout(), QVBoxLayout()
        self._rows.setSpacing(2)
        self._files.setSpacing(0)
        column.addLayout(self._rows)
        column.addWidget(self._files_head)
        column.addLayout(self._files)
        column.addStretch(1)
        self._connect_signals()
        self.refresh()

    def _connect_signals(self) -> None:
        self._view.appearance_changed.connect(self.refresh)
        self.demo.clicked.connect(self.demo_requested)
        self.connect_.clicked.connect(self.connect_requested)
        for button in (self.recording, self._open):
            button.clicked.connect(self.recording_requested)
        self.example.clicked.connect(self.example_requested)
        self.connect_all.clicked.connect(
            lambda: self.all_requested.emit(tuple(row.saved_cluster for row in self.saved_clusters))
        )


class StartChoice(RowButton):
    """A way to begin. The whole area can be clicked, not only the button.

    name: its symbol, its title, and the text of its button
    about, short: its description in the large form, which has the button, and in the small one
    """

    def __init__(
        self, view: ViewContext, name: tuple[str, str, str], about: str, short: str, *, is_primary: bool = False
    ) -> None:
        super().__init__(_SMALL_CHOICE_PX)
        self._view = view
        self._symbol, self._title, self._verb = name
        self._about, self._short = about, short
        self._is_primary = is_primary
        self._is_small = False
        self.setText(self._title)
        self.setAccessibleName(self._title)
        self.setAccessibleDescription(about)

    def show_small(self, is_small: bool) -> None:
        """Switch to the small form, which has no button, or back."""
        self._is_small = is_small
        self.update()

    def height_for(self, width: int) -> int:
        """Return the height at this width."""
        scale = scale_of(self)
        return round(
            (self._draw_description(None, (width - 2 * OUTDENT) / scale + 2 * OUTDENT) + 14 + _BUTTON_PX) * scale
        )

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the symbol, the title, the sentences and the button."""
        painter, theme, left = QPainter(self), self._view.theme, OUTDENT + MARGIN
        if self._is_small and self.underMouse():
            draw_background(painter, QRectF(self.rect()).adjusted(0, 4, 0, -8), theme.surface, 8)
        ink = theme.text if self.isEnabled() else theme.text_tertiary
        full_width, _height = enlarge(painter, self, OUTDENT)
        draw_symbol(painter, self._symbol, QPointF(OUTDENT + 8, 25), theme.text_secondary)
        draw_text(painter, QPointF(left, 25), self._title, ink, 17, SEMIBOLD, full_width - left)
        top = self._draw_description(painter, full_width) + 14
        if self._is_small:
            draw_focus(painter, self, theme, 8)
            return
        width = draw_text(None, QPointF(), self._verb, ink, weight=MEDIUM) + 28
        fill, ink = (theme.text, theme.background) if self._is_primary else (theme.surface, ink)
        room = QRectF(left, top, width, _BUTTON_PX)
        if self.underMouse() and not self._is_primary:
            fill = theme.dialog_button
        draw_background(painter, room, fill)
        draw_text(painter, QPointF(left + 14, room.center().y()), self._verb, ink, weight=MEDIUM)
        draw_focus(painter, self, theme, 8)

    def _draw_description(self, painter: QPainter | None, width: float) -> float:
        left = OUTDENT + MARGIN
        room = QRectF(left, 42, min(330, width - left - OUTDENT), 0)
        return room.top() + draw_paragraph(
            painter, room, self._short if self._is_small else self._about, self._view.theme.text_secondary
        )
