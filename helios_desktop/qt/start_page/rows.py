"""Start page rows for saved clusters and recent recordings, and the functions that load their summaries."""

from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct
from PySide6.QtCore import QSettings, Qt, Signal
from PySide6.QtGui import QKeyEvent, QResizeEvent
from PySide6.QtWidgets import QAbstractButton, QApplication

from helios_desktop.core.cluster.state import assess
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.manifest import read_manifest
from helios_desktop.core.journal.paths import SUFFIX
from helios_desktop.core.model.health import Health
from helios_desktop.core.monitor.journal_kind import JournalKind, read_kind
from helios_desktop.core.monitor.journal_lookup import list_journals
from helios_desktop.core.recordings.seek import state_at
from helios_desktop.core.system.files import size_of
from helios_desktop.core.text.formatting import TimeStyle, age_text, date_text, minute_text, size_text
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.dimensions import OUTDENT, dimensions_for, scaled
from helios_desktop.qt.widgets.buttons import RowButton, ToolButton
from helios_desktop.qt.widgets.labels import Badge, Symbol, Text, plain_tip, show_kind
from helios_desktop.qt.widgets.layouts import hbox, vbox
from helios_desktop.qt.widgets.painting import (
    MEDIUM,
    SEMIBOLD,
    environment_colours,
    is_production,
)
from helios_desktop.qt.wording.connection_text import gateways_text
from helios_protocol.timestamps import EpochNs

_RECENT: Final = "recordings/recent"
_MAX_RECENT: Final = 8
_END_OF_TIME_NS: Final = 2**62
_SYMBOLS: Final = {Health.HEALTHY: "dot_outline", Health.UNKNOWN: "question"}


class LastKnownState(Struct, frozen=True):
    """A cluster's last known health and the extent of its recorded history.

    Attributes:
        level: The health level at `seen_ns`.
        headline: The health status text at `seen_ns`.
        seen_ns: Time of the last server report.
        opened_ns: Time at which the cluster was last opened.
        first_ns: Time of the oldest data.
        size_bytes: The journal size.
        is_simulated: Whether the state came from a simulator.
    """

    level: Health
    headline: str
    is_available: bool
    seen_ns: EpochNs
    opened_ns: EpochNs
    first_ns: EpochNs
    size_bytes: int
    is_simulated: bool = False


class RecentRecording(Struct, frozen=True):
    """A recording or journal listed on the start page.

    Attributes:
        path: The file path.
        used_ns: For a recording, the time it was last opened or saved. For a journal, the time its data ends.
        cluster: The cluster name, or "" until the file has been read.
        first_ns: Time of the oldest data, or None until the file has been read.
        last_ns: Time of the newest data, or None until the file has been read.
        size_bytes: The file size, or 0 until the file has been read.
        error: The error message for an unreadable journal, otherwise "".
        is_simulated: Whether the file has only simulated data.
    """

    path: Path
    used_ns: EpochNs
    cluster: str = ""
    first_ns: EpochNs | None = None
    last_ns: EpochNs | None = None
    size_bytes: int = 0
    error: str = ""
    is_simulated: bool = False


def read_last_state(journal: Path) -> LastKnownState | None:
    """Read a cluster's last known state from its journal.

    Return None if the journal is missing, empty or unreadable.
    """
    if not journal.is_file():
        return None
    try:
        with opened(journal) as reader:
            runs = reader.runs()
            span = reader.span_ns()
            if not runs or span is None:
                return None

            state = state_at(reader, runs[-1], reader.seq_at(_END_OF_TIME_NS))
            # Use the time of the last report: after the connections were closed, the health is unknown.
            seen_ns = state.last_report_ns or state.now_ns
            health = assess(state_at(reader, runs[-1], reader.seq_at(seen_ns)), seen_ns)
            return LastKnownState(
                level=health.level,
                headline=health.headline,
                is_available=health.is_available,
                seen_ns=seen_ns,
                opened_ns=runs[-1].started_ns,
                first_ns=span[0],
                size_bytes=size_of(journal),
                is_simulated=state.is_simulated,
            )
    except RecordingError:
        return None


def read_histories(folder: Path) -> list[RecentRecording]:
    """Return an entry for each journal in `folder` that has data or an error.

    Includes the journals of unsaved clusters. Performs blocking I/O.
    """
    return [
        RecentRecording(
            path=history.path,
            used_ns=history.last_ns,
            cluster=history.about.get("cluster") or history.path.stem,
            first_ns=history.first_ns,
            last_ns=history.last_ns,
            size_bytes=size_of(history.path),
            error=history.error,
            is_simulated=read_kind(history.path) is JournalKind.SIMULATED,
        )
        for history in list_journals(folder)
        if history.last_ns
    ]


def recent_recordings(settings: QSettings) -> tuple[RecentRecording, ...]:
    """Return the recently used recordings, most recent first."""
    try:
        entries = msgspec.json.decode(str(settings.value(_RECENT, "[]")), type=list[tuple[str, int]])
    except msgspec.DecodeError:
        return ()
    return tuple(RecentRecording(Path(path), used_ns) for path, used_ns in entries)


def add_recording(settings: QSettings, path: Path, used_ns: EpochNs) -> None:
    """Add `path` to the top of the recent recordings list in `settings`, keeping at most eight entries.

    `used_ns` is when the file was opened or saved.
    """
    others = [recording for recording in recent_recordings(settings) if recording.path != path]
    recordings = [RecentRecording(path, used_ns), *others]
    entries = [(str(recording.path), recording.used_ns) for recording in recordings[:_MAX_RECENT]]
    settings.setValue(_RECENT, msgspec.json.encode(entries).decode())


def read_recording(recent: RecentRecording) -> RecentRecording | None:
    """Read the file at `recent.path`, and return a copy of `recent` with its cluster name, time range and size.

    Performs blocking I/O. Returns None if the file is missing or unreadable.
    """
    try:
        with opened(recent.path) as reader:
            manifest = read_manifest(reader)
    except RecordingError:
        return None
    return msgspec.structs.replace(
        recent,
        cluster=manifest.cluster,
        first_ns=manifest.first_ns,
        last_ns=manifest.last_ns,
        size_bytes=size_of(recent.path),
        is_simulated=read_kind(recent.path) is JournalKind.SIMULATED,
    )


class SavedClusterRow(RowButton):
    """Start page row for a saved cluster.

    Args:
        view: Supplies the theme and the time format.
        saved_cluster: The cluster to show.
        is_first: Whether this is the first row. While no other row has the focus, the first row is highlighted and
            Enter connects to its cluster.
    """

    remove_requested = Signal()
    """Emitted when the user presses Delete."""

    def __init__(self, view: ViewContext, saved_cluster: SavedCluster, *, is_first: bool) -> None:
        super().__init__()
        self._view = view
        self.saved_cluster = saved_cluster
        self._is_first = is_first

        self.setContextMenuPolicy(Qt.ContextMenuPolicy.CustomContextMenu)
        self.manage = ToolButton("Manage", opens=True)
        """Button that opens the row's context menu."""
        self.manage.setAccessibleName(f"Manage {saved_cluster.name or gateways_text(saved_cluster)}")
        self.manage.clicked.connect(lambda: self.customContextMenuRequested.emit(self.manage.geometry().bottomLeft()))

        place = gateways_text(saved_cluster)
        count = len(saved_cluster.addresses)
        if count > 1:
            place = f"{count} addresses, {place}"
        self._place = place
        self._symbol = ""
        # Each of these two columns has an upper and a lower line.
        self._state_lines = ("", "")
        self._history_lines = ("", "")

        self._mark = Symbol()
        self._name = Text("", SEMIBOLD)
        self._badge = Badge()
        self._texts = [Text("dim") for _text in range(5)]
        self._button = ToolButton("Connect")
        self._button.clicked.connect(self.click)

        address, state, age, last_opened, length = self._texts
        row = hbox(margins=(OUTDENT, 10, OUTDENT, 10))
        row.addLayout(vbox(hbox(self._name, self._badge, None), address, gap=4), 3)
        row.addLayout(hbox(self._mark, vbox(state, age)), 2)
        row.addLayout(vbox(last_opened, length), 2)
        row.addLayout(hbox(self.manage, self._button))
        self.setLayout(row)

        view.appearance_changed.connect(self._update)
        if isinstance(app := QApplication.instance(), QApplication):
            app.focusChanged.connect(self._update)
        self._update()

    def show_last_state(
        self, last_state: LastKnownState | None, now_ns: EpochNs, *, is_unreadable: bool = False
    ) -> None:
        """Fill in the row's last known health and history size.

        Args:
            last_state: The health and history size from `read_last_state`, or None if nothing is recorded.
            now_ns: The current time, used to compute the state's age.
            is_unreadable: Whether the cluster has a journal that cannot be read.
        """
        if is_unreadable:
            self._symbol = "warning"
            self._state_lines = ("Unknown", "")
            self._history_lines = ("History cannot be read", "See below")
        elif last_state is None:
            self._symbol = "question"
            self._state_lines = ("Unknown", "never reached")
            self._history_lines = "Not opened yet", "Nothing recorded"
        else:
            self._symbol = _SYMBOLS.get(last_state.level, "warning")
            headline = last_state.headline
            if last_state.level is Health.HEALTHY:
                headline = "Was healthy"
            elif last_state.is_available:
                headline = "Was available"
            age = f"{age_text(now_ns - last_state.seen_ns)} ago"
            self._state_lines = headline, f"simulated, {age}" if last_state.is_simulated else age
            length = age_text(last_state.seen_ns - last_state.first_ns)
            opened = f"Opened {day_text(last_state.opened_ns, now_ns, self._view.times)}"
            self._history_lines = opened, f"{length} of history, {size_text(last_state.size_bytes)}"
        self._update()

    def _update(self) -> None:
        """Update the labels and the row's accessible name."""
        saved_cluster = self.saved_cluster
        environment = saved_cluster.environment
        lines = (self._place, *self._state_lines, *self._history_lines)
        self.setAccessibleName(", ".join(filter(None, (saved_cluster.name, environment, *lines))))

        theme = self._view.theme
        dimensions = dimensions_for(self.window().width())
        is_selected = self.is_selected
        show_kind(self, "selected" if is_selected else "")
        self._name.display(saved_cluster.name or gateways_text(saved_cluster), dimensions.title)
        if saved_cluster.colour:
            self._badge.show_text(environment, *environment_colours(saved_cluster.colour))
        else:
            self._badge.show_text(environment, theme.mark if is_production(environment) else None, theme.text)
        self._mark.display(self._symbol, theme.text_secondary)
        for label, line in zip(self._texts, lines, strict=True):
            label.display(line, dimensions.body)
        show_kind(self._button, "primary" if is_selected else "filled")

    @property
    def is_selected(self) -> bool:
        """Whether Enter connects to this cluster."""
        if self.hasFocus() or self._button.hasFocus():
            return True

        parent = self.parentWidget()
        buttons = [] if parent is None else parent.findChildren(QAbstractButton)
        return self._is_first and not any(button.hasFocus() for button in buttons)

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Emit `remove_requested` when Delete is pressed.

        While the *Manage* button has the focus, the row ignores all keys, so that Enter activates the button rather
        than the row.
        """
        if self.manage.hasFocus():
            event.ignore()
        elif event.key() == Qt.Key.Key_Delete:
            self.remove_requested.emit()
        else:
            super().keyPressEvent(event)

    def resizeEvent(self, _event: QResizeEvent) -> None:
        """Update the font size for the new window width."""
        self._update()


class RecordingRow(RowButton):
    """Clickable start page row for a recent recording or journal.

    Args:
        view: Supplies the theme and the time format.
        recording: The file to show.
        now_ns: The current time, which decides whether the date reads "today".
    """

    def __init__(self, view: ViewContext, recording: RecentRecording, now_ns: EpochNs) -> None:
        super().__init__()
        self._view = view
        self.recording = recording
        self._used = day_text(recording.used_ns, now_ns, view.times)

        if recording.path.suffix == SUFFIX:
            # A journal's file name is meaningless to the user.
            self._name = recording.cluster
            origin = "Simulated history" if recording.is_simulated else "History"
        else:
            self._name = recording.path.name
            origin = f"{recording.cluster} (simulated)" if recording.is_simulated else recording.cluster
        period = _period(recording, view.times)
        self._about = _short_error(recording) or ", ".join(filter(None, (origin, period)))
        self.setAccessibleName(f"{self._name}, {self._about}")
        self.setToolTip(plain_tip(recording.error or str(recording.path)))

        self._mark = Symbol()
        self._texts = (Text("dim"), Text("", MEDIUM), Text("dim"), Text("dim"))
        used, name, about, size = self._texts
        used.setFixedWidth(scaled(112))
        self.setLayout(hbox(used, self._mark, name, about, size, margins=(OUTDENT, 5, OUTDENT, 5), grows=about))

        view.appearance_changed.connect(self._update)
        self._update()

    def _update(self) -> None:
        theme = self._view.theme
        lines = (self._used, self._name, self._about, size_text(self.recording.size_bytes))
        if self.recording.error:
            self._mark.display("warning", theme.level_colour(Health.DEGRADED))
        else:
            self._mark.display("document", theme.text_secondary)
        for label, line in zip(self._texts, lines, strict=True):
            label.display(line)


def day_text(at_ns: EpochNs, now_ns: EpochNs, times: TimeStyle) -> str:
    """Format `at_ns` as `today, 03:04` if it is on the day of `now_ns`, otherwise as `18 Dec 16:20`.

    `times` determines the time zone.
    """
    is_today = date_text(at_ns, times) == date_text(now_ns, times)
    return f"today, {minute_text(at_ns, times)}" if is_today else minute_text(at_ns, times, with_day=True)


def _short_error(recording: RecentRecording) -> str:
    """Shorten a recording's error message to fit its row: keep the first sentence and remove the file path."""
    cause = recording.error.replace(str(recording.path), "this history").partition(". ")[0]
    return cause[:1].upper() + cause[1:]


def _period(recording: RecentRecording, times: TimeStyle) -> str:
    first_ns = recording.first_ns
    last_ns = recording.last_ns
    if first_ns is None or last_ns is None:
        return ""

    spans_days = date_text(first_ns, times) != date_text(last_ns, times)
    return f"{minute_text(first_ns, times, with_day=True)} to {minute_text(last_ns, times, with_day=spans_days)}"
