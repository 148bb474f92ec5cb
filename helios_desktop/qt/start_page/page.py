"""Start page with getting-started options, saved clusters and recent recordings."""

import time
from functools import partial
from pathlib import Path
from typing import Final, Literal

from PySide6.QtCore import QPoint, QSettings, Qt, Signal
from PySide6.QtGui import QHideEvent, QIcon, QKeySequence, QShowEvent
from PySide6.QtWidgets import QBoxLayout, QLabel, QMenu, QSizePolicy, QWidget

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.monitor.journal_lookup import find_journal, list_journals, parse_key
from helios_desktop.core.sources.registry import member_source
from helios_desktop.core.system.threads import in_thread
from helios_desktop.core.system.version import program_version
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.start_page.rows import (
    RecordingRow,
    SavedClusterRow,
    read_histories,
    read_last_state,
    read_recording,
    recent_recordings,
)
from helios_desktop.qt.style.dimensions import MARGIN, OUTDENT, scaled
from helios_desktop.qt.style.style_sheet import GAP, SPACE, TITLE
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.widgets.buttons import RowButton, ToolButton
from helios_desktop.qt.widgets.labels import make_label, make_note, show_kind, show_text
from helios_desktop.qt.widgets.layouts import hbox, scroll_area, vbox
from helios_desktop.qt.widgets.painting import MEDIUM, SEMIBOLD
from helios_system.tasks import LatestTask, Tasks

_COLUMN_PX: Final = 934
_LOGO_PX: Final = 68
_HEADLINE_PX: Final = 30
_BUTTON_PX: Final = 100


class StartPage(QWidget):
    """The page that offers the demo, a new connection, the saved clusters and the recent recordings.

    Call `set_busy` while an action is in progress, so that it cannot be triggered twice.

    Args:
        view: Supplies the theme and the currently open cluster or recording.
        settings: Stores the recent recordings.
        tasks: Task group for reading file summaries.
        journals: The directory that contains the cluster journals.
    """

    all_requested = Signal(object)
    """Emitted with all `SavedCluster`s when the user clicks *Connect to all*."""
    saved_cluster_requested = Signal(object)
    """Emitted with the `SavedCluster` to open."""
    edit_requested = Signal(object)
    """Emitted with the `SavedCluster` to edit."""
    duplicate_requested = Signal(object)
    """Emitted with the `SavedCluster` to duplicate."""
    remove_requested = Signal(object)
    """Emitted with the `SavedCluster` to remove."""
    file_requested = Signal(object)
    """Emitted with the path of the recording to open."""

    def __init__(self, view: ViewContext, settings: QSettings, tasks: Tasks, journals: Path) -> None:
        super().__init__()
        self._view = view
        self._settings = settings
        self._states_task = LatestTask(tasks)
        self._recordings_task = LatestTask(tasks)
        self._version_task = LatestTask(tasks)
        self._journals = journals
        self._last_listing: tuple[object, ...] = ()
        self._demo_conditions: set[str] = set()
        self._is_cluster_opening = False

        self.settings = ToolButton("Settings", "settings")
        self.search = ToolButton("Search", "search")
        self.connect_all = ToolButton("Connect to all", kind="filled")
        self.undo = ToolButton(kind="filled")
        self.back = ToolButton(kind="filled")
        """Button that returns to the open cluster or recording."""

        self._logo = QLabel()
        self._title = make_label(font=ui_font(_HEADLINE_PX, MEDIUM))
        self._sentence = make_label(kind="dim", font=ui_font(TITLE))
        self.problem = make_note(kind="problem")
        self.version = make_label(kind="faint")

        self.demo = StartChoice(
            "Try the demo", "Three simulated nodes on this machine. Stop one, and see what happens.", "Start demo"
        )
        self.connect_ = StartChoice(
            "Connect to a cluster", "You need a Helios gateway's address and a login.", "Connect…"
        )
        self.recording = StartChoice(
            "Open a recording", "Replay a file that someone sent you, or drop it on this window.", "Open…"
        )
        self._choices = self.demo, self.connect_, self.recording
        self.tutorial = _make_link("Tutorial")
        self.guide = _make_link("User guide")
        self.example = _make_link("Open example recording")

        self.saved_clusters: list[SavedClusterRow] = []
        self.recordings: list[RecordingRow] = []
        self._saved_head = _make_head("Saved clusters", self.connect_all)
        self._files_head = _make_head("Recent clusters and recordings")
        self._rows = vbox(gap=2)
        self._files = vbox()
        self._body = QWidget()

        self._build()
        self.connect_all.clicked.connect(self._request_all)
        self.show_saved_clusters(())

    @property
    def headline(self) -> tuple[str, str]:
        """The page title and subtitle."""
        if self._demo_conditions:
            return "Starting the demo…", "Simulating five minutes of history."
        return "Helios Desktop", "Monitor a Raft cluster's status, latency and events."

    def show_demo_starting(self, condition: Literal["requested", "simulating"], *, is_true: bool) -> None:
        """Show or hide the "Starting the demo…" message.

        Two conditions are tracked separately, and the message stays visible until both are false.

        Args:
            condition: "requested" (the demo was requested on the command line) or "simulating" (its history is being
                generated).
            is_true: Whether the condition currently holds.
        """
        if is_true == (condition in self._demo_conditions):
            return
        if is_true:
            self._demo_conditions.add(condition)
        else:
            self._demo_conditions.remove(condition)
        self._show_parts()

    def offer_undo(self, removed: SavedCluster | None) -> None:
        """Show the *Undo* button for the most recently removed cluster, or hide it if `removed` is None."""
        self.undo.show_parts("" if removed is None else f"Undo: remove “{removed.name}”", "")
        self.undo.setShortcut(QKeySequence(QKeySequence.StandardKey.Undo))  # changing the text resets the shortcut
        self._show_parts()

    def take_focus(self) -> None:
        """Focus the first saved cluster, or the demo card if there are no saved clusters."""
        default = self.saved_clusters[0] if self.saved_clusters else self.demo
        default.setFocus()

    def set_busy(self, is_busy: bool) -> None:
        """Set the busy state. While busy, the buttons that open a cluster, a recording or the demo are disabled."""
        for button in (*self._choices, self.connect_all, self.example, *self.saved_clusters, *self.recordings):
            button.setEnabled(not is_busy)

    def show_saved_clusters(self, saved_clusters: tuple[SavedCluster, ...], problem: str = "") -> None:
        """Display the saved clusters, and the error message `problem` if they could not be loaded."""
        if (saved_clusters, problem) == self._last_listing:
            return  # rebuilding the rows would lose the focus
        self._last_listing = saved_clusters, problem

        had_focus = any(row.hasFocus() for row in self.saved_clusters)
        for row in self.saved_clusters:
            row.deleteLater()
        self.saved_clusters = []
        for number, saved_cluster in enumerate(saved_clusters):
            row = SavedClusterRow(self._view, saved_cluster, is_first=number == 0)
            row.clicked.connect(lambda _is_checked, cluster=saved_cluster: self.saved_cluster_requested.emit(cluster))
            row.customContextMenuRequested.connect(partial(self._open_menu, row))
            row.remove_requested.connect(partial(self.remove_requested.emit, saved_cluster))
            self._rows.insertWidget(number, row)
            self.saved_clusters.append(row)

        show_text(self.problem, problem)
        self._show_parts()
        if had_focus:
            self.take_focus()
        if self.isVisible():
            self._states_task.start(self._read_last_states())

    def showEvent(self, event: QShowEvent) -> None:
        """Reload the cluster states and recent recordings, since a cluster may have just been closed."""
        super().showEvent(event)
        source = self._view.source
        self.back.show_parts("" if source is None else f"Back to {source.config.name}")
        self._show_parts()
        self._start_reading()
        self._version_task.start(self._read_version())

    def hideEvent(self, event: QHideEvent) -> None:
        """Cancel background reads to free the CPU for the cluster being displayed."""
        super().hideEvent(event)
        self._stop_reading()

    # Reading files

    def _start_reading(self) -> None:
        self._states_task.start(self._read_last_states())
        self._recordings_task.start(self._read_recordings())

    def _stop_reading(self) -> None:
        self._states_task.cancel()
        self._recordings_task.cancel()

    def set_cluster_opening(self, *, is_opening: bool) -> None:
        """Pause or resume reading the journals, for the list of histories and the saved clusters' last known states.

        Reading is paused while a cluster is opening, because that cluster is about to replace this page.
        """
        if is_opening:
            self._stop_reading()
        elif self._is_cluster_opening and self.isVisible():
            self._start_reading()
        self._is_cluster_opening = is_opening

    async def _read_last_states(self) -> None:
        histories = await in_thread(partial(list_journals, self._journals))
        for row in tuple(self.saved_clusters):
            key = parse_key(row.saved_cluster.addresses, row.saved_cluster.id)
            history = await in_thread(partial(find_journal, histories, key))
            last_state = None if history is None else await in_thread(partial(read_last_state, history.path))
            if row in self.saved_clusters:
                is_unreadable = history is not None and bool(history.error)
                row.show_last_state(last_state, time.time_ns(), is_unreadable=is_unreadable)

    async def _read_recordings(self) -> None:
        recordings = await in_thread(partial(read_histories, self._journals))
        history_paths = {history.path for history in recordings}
        for recent in recent_recordings(self._settings):
            if recent.path in history_paths:
                continue
            recording = await in_thread(partial(read_recording, recent))
            if recording is not None:
                recordings.append(recording)
        recordings.sort(key=lambda recording: -recording.used_ns)
        if recordings == [row.recording for row in self.recordings]:
            return

        for row in self.recordings:
            row.deleteLater()
        self.recordings = []
        for recording in recordings:
            row = RecordingRow(self._view, recording, time.time_ns())
            row.clicked.connect(lambda _is_checked, path=recording.path: self.file_requested.emit(path))
            self._files.addWidget(row)
            self.recordings.append(row)
        self._show_parts()

    async def _read_version(self) -> None:
        version = await in_thread(program_version)  # slow enough to delay startup
        self.version.setText(f"Version {version}")

    # Layout

    def _open_menu(self, row: SavedClusterRow, at: QPoint) -> None:
        self.menu(row).popup(row.mapToGlobal(at))

    def menu(self, row: SavedClusterRow) -> QMenu:
        """Return the context menu of a saved cluster. It is deleted when it closes."""
        menu = QMenu(self)
        menu.aboutToHide.connect(menu.deleteLater)
        menu.addAction("Connect", row.click)
        menu.addAction("Edit…", partial(self.edit_requested.emit, row.saved_cluster))
        menu.addAction("Duplicate", partial(self.duplicate_requested.emit, row.saved_cluster))
        menu.addAction("Remove", partial(self.remove_requested.emit, row.saved_cluster))
        return menu

    def _show_parts(self) -> None:
        title, sentence = self.headline
        show_text(self._title, title)
        show_text(self._sentence, sentence)
        for part in (self.back, self.undo, self.problem):
            part.setVisible(bool(part.text()))

        has_saved = bool(self.saved_clusters)
        self._logo.setHidden(has_saved)  # make space for the saved clusters
        self._saved_head.setVisible(has_saved)
        self.connect_all.setVisible(len(self.saved_clusters) > 1)
        show_kind(self.demo.button, "filled" if has_saved else "primary")
        self._files_head.setVisible(bool(self.recordings))
        self._body.setHidden(bool(self._demo_conditions))

    def _build(self) -> None:
        self._logo.setPixmap(QIcon("icons:helios.svg").pixmap(scaled(_LOGO_PX)))
        self._sentence.setWordWrap(True)
        for label in (self._logo, self._title, self._sentence, self.problem, self.version):
            label.setAlignment(Qt.AlignmentFlag.AlignCenter)
        greeting = vbox(self._logo, self._title, self._sentence, self.problem, gap=GAP)

        choices = hbox(*self._choices, gap=OUTDENT, margins=(0, MARGIN, 0, OUTDENT))
        self._body.setLayout(vbox(self._saved_head, self._rows, choices, self._links(), self._files_head, self._files))

        column = QWidget()
        column.setMaximumWidth(scaled(_COLUMN_PX))
        sections = vbox(None, greeting, self._body, gap=GAP)
        sections.addStretch(2)  # the exact middle would look too low
        column.setLayout(sections)
        content = QWidget()
        content.setLayout(hbox(column, margins=(OUTDENT, 0, OUTDENT, 0)))

        self.back.allow_shrinking()
        self.undo.allow_shrinking()
        bar = hbox(self.back, self.undo, None, self.settings, self.search, gap=14, margins=(OUTDENT, 0, OUTDENT, 0))
        area = scroll_area(content)
        self.setLayout(vbox(bar, area, self.version, gap=GAP, margins=(0, SPACE, 0, OUTDENT), grows=area))

    def _links(self) -> QBoxLayout:
        links = [self.tutorial, make_label("·", kind="faint"), self.guide]
        if member_source() is not None:  # the example is a recording of etcd
            links += [make_label("·", kind="faint"), self.example]
        return hbox(None, *links, None, gap=0)

    def _request_all(self) -> None:
        self.all_requested.emit(tuple(row.saved_cluster for row in self.saved_clusters))


class StartChoice(RowButton):
    """A card on the start page, such as *Try the demo*. The whole area can be clicked, not only its `button`."""

    def __init__(self, title: str, description: str, button_text: str) -> None:
        super().__init__()
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Preferred)
        self.setAccessibleName(title)
        self.setAccessibleDescription(description)

        heading = make_label(title, font=ui_font(TITLE, SEMIBOLD))
        heading.setWordWrap(True)
        text = make_label(description, kind="dim")
        text.setWordWrap(True)
        self.button = ToolButton(button_text, kind="filled")
        self.button.setMinimumWidth(scaled(_BUTTON_PX))
        self.button.clicked.connect(self.click)

        text_column = vbox(heading, text, None, gap=GAP)
        self.setLayout(vbox(text_column, self.button, gap=20, margins=(OUTDENT, OUTDENT, OUTDENT, OUTDENT)))


def _make_link(text: str) -> ToolButton:
    link = ToolButton(text, kind="link")
    link.setCursor(Qt.CursorShape.PointingHandCursor)
    link.allow_shrinking()
    return link


def _make_head(title: str, *buttons: ToolButton) -> QWidget:
    head = QWidget()
    head.setLayout(hbox(make_label(title, kind="heading"), None, *buttons, margins=(OUTDENT, OUTDENT, OUTDENT, GAP)))
    return head
