"""The saved clusters: in groups and in an order of one's own, to open, edit, copy, remove, import and export."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace
from PySide6.QtCore import QModelIndex, QPointF, Qt, Signal
from PySide6.QtGui import QKeySequence, QPainter, QShortcut
from PySide6.QtWidgets import (
    QAbstractItemView,
    QDialog,
    QFileDialog,
    QHBoxLayout,
    QHeaderView,
    QListWidget,
    QListWidgetItem,
    QPushButton,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QTreeView,
    QWidget,
)

from helios_desktop.core.config.saved_clusters import (
    Profile,
    ProfileError,
    Row,
    SavedClusters,
    moved,
    new_id,
    profiles_of,
    rows_of,
    step,
)
from helios_desktop.core.config.text_file import write_whole
from helios_desktop.core.monitor.profile_export import Incoming, exported, merged, read_incoming
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.manage.profiles_model import ProfileColumn, ProfilesModel
from helios_desktop.qt.style.style_sheet import GAP, PAD, SPACE
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import Index, ModalDialog, file_to_open, show_dialog
from helios_desktop.qt.widgets.labels import ElidedLabel, make_note, show_text
from helios_desktop.qt.widgets.painting import draw_environment
from helios_desktop.qt.wording.connection_text import gateways_text

_HEIGHT_PX: Final = 560
_IMPORT_PX: Final = (640, 420)
_WIDTHS_PX: Final = {ProfileColumn.NAME: 230, ProfileColumn.ENVIRONMENT: 110, ProfileColumn.USER: 110}
_FILTER: Final = "TOML (*.toml)"


class ProfileDelegate(QStyledItemDelegate):
    """Draws the environment labels as everywhere else, and no frame of the focus: the selected row shows it."""

    def __init__(self, model: ProfilesModel, theme: Theme, parent: QWidget) -> None:
        super().__init__(parent)
        self._model = model
        self.theme = theme

    def initStyleOption(self, option: QStyleOptionViewItem, index: Index) -> None:
        """Leave to the style what it draws well."""
        super().initStyleOption(option, index)
        option.state &= ~QStyle.StateFlag.State_HasFocus
        if index.column() == ProfileColumn.ENVIRONMENT:
            option.text = ""

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw a cell."""
        super().paint(painter, option, index)
        row = self._model.rows[index.row()]
        if index.column() == ProfileColumn.ENVIRONMENT and not isinstance(row, str):
            at = QPointF(option.rect.left() + SPACE, option.rect.center().y() + 1)
            draw_environment(painter, at, row.environment, self.theme, row.colour)


class ProfilesDialog(ModalDialog):
    """Call `refresh` if the saved clusters were changed elsewhere."""

    open_asked = Signal(object)
    """This `Profile` is to be watched."""
    edit_asked = Signal(object)
    """This `Profile` is to be edited."""
    changed = Signal()
    """The saved clusters are others."""

    def __init__(self, shelf: SavedClusters, tasks: Tasks, theme: Theme, parent: QWidget | None = None) -> None:
        super().__init__("Saved clusters", parent, height=_HEIGHT_PX)
        self._shelf = shelf
        self._tasks = tasks
        self.model = ProfilesModel()
        self.table = QTreeView()
        self._delegate = ProfileDelegate(self.model, theme, self.table)
        self.problem = make_note(kind="problem")
        self.empty = make_note("No saved clusters. To save one, choose “Connect to a cluster…” and enter a name.")
        self.open_ = QPushButton("Connect")
        self.edit = QPushButton("Edit…")
        self.copy = QPushButton("Duplicate")
        self.remove = QPushButton("Remove")
        self.undo = QPushButton()
        self.import_ = QPushButton("Import…")
        self.export = QPushButton("Export…")
        self._build()
        self.refresh()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._delegate.theme = theme
        self.table.viewport().update()

    def refresh(self) -> None:
        """Read the clusters again; the selected one stays selected."""
        try:
            profiles, problem = self._shelf.profiles.list(), ""
        except ProfileError as error:
            profiles, problem = (), str(error)
        self._say(problem)
        self._show(rows_of(profiles))
        self.empty.setVisible(not profiles and not problem)

    def import_file(self, path: Path) -> None:
        """Ask which clusters of this file to import, and import them."""
        self._tasks.start(self._import(path))

    def export_file(self, path: Path) -> None:
        """Write all clusters into that file."""
        try:
            write_whole(path, exported(self._shelf.profiles.list()))
        except ProfileError as error:
            self._say(str(error))
        except OSError as error:
            self._say(f"Cannot write {path}: {error.strerror}.")

    # What the user does

    def _chosen(self) -> Row | None:
        row = self.table.currentIndex().row()
        return self.model.rows[row] if 0 <= row < len(self.model.rows) else None

    def _emit_selected(self, signal: Any) -> None:
        chosen = self._chosen()
        if isinstance(chosen, Profile):
            signal.emit(chosen)

    def _connect_to_chosen(self) -> None:
        if isinstance(self._chosen(), Profile):
            self.accept()
            self._emit_selected(self.open_asked)

    def _move(self, at: int, to: int) -> None:
        self._arrange(at, moved(self.model.rows, at, to))

    def _step(self, by: int) -> None:
        at = self.table.currentIndex().row()
        if at >= 0:
            self._arrange(at, step(self.model.rows, at, by))

    def _arrange(self, at: int, rows: Sequence[Row]) -> None:
        if tuple(rows) != self.model.rows:
            name = self.model.rows[at]
            what = f"move “{name if isinstance(name, str) else name.name}”"
            self._bring(profiles_of(rows), what)

    def _rename(self, group: str, name: str) -> None:
        rows = [name if row == group else row for row in self.model.rows]
        self._bring(profiles_of(rows), f"rename “{group}”")

    def _duplicate(self) -> None:
        chosen = self._chosen()
        if not isinstance(chosen, Profile):
            return
        profiles = profiles_of(self.model.rows)
        names = {profile.name.casefold() for profile in profiles}
        number = 2
        while (name := f"{chosen.name} ({number})").casefold() in names:
            number += 1
        copy = replace(chosen, id=new_id(name, {profile.id for profile in profiles}), name=name)
        after = profiles.index(chosen) + 1
        self._bring((*profiles[:after], copy, *profiles[after:]), f"duplicate “{chosen.name}”")
        self._choose(copy.id)

    def _remove(self) -> None:
        chosen = self._chosen()
        if isinstance(chosen, Profile):
            left = tuple(profile for profile in profiles_of(self.model.rows) if profile.id != chosen.id)
            self._bring(left, f"remove “{chosen.name}”", (chosen.id,))

    def _bring(self, wanted: Sequence[Profile], what: str, strangers: Iterable[str] = ()) -> None:
        try:
            rest = self._shelf.bring(wanted, what, strangers)
        except ProfileError as error:
            self._say(str(error))
            return
        self._tasks.start(rest)
        self.refresh()
        self.changed.emit()

    def _undo(self) -> None:
        self._tasks.start(self._take_back())

    async def _take_back(self) -> None:
        try:
            await self._shelf.undo()
        except ProfileError as error:
            self._say(str(error))
            return
        self.refresh()
        self.changed.emit()

    async def _import(self, path: Path) -> None:
        try:
            incoming = read_incoming(path, self._shelf.profiles.list())
        except ProfileError as error:
            self._say(str(error))
            return
        dialog = ImportDialog(incoming, self)
        try:
            result = await show_dialog(dialog)
        finally:
            dialog.deleteLater()
        chosen = dialog.chosen
        if result != QDialog.DialogCode.Accepted or not chosen:
            return
        known = profiles_of(self.model.rows)
        wanted = merged(known, chosen)
        # What is kept for an id is for the gateways that stood there.
        ids = {one.profile.id for one in chosen if one.keeps_secrets} | {profile.id for profile in known}
        strangers = {one.profile.id for one in chosen if not one.keeps_secrets and one.profile.id}
        strangers |= {profile.id for profile in wanted if profile.id not in ids}
        self._bring(wanted, f"import from {path.name}", strangers)

    def _ask_import(self) -> None:
        dialog = file_to_open(self, "Import clusters", _FILTER)
        dialog.fileSelected.connect(lambda path: self.import_file(Path(path)))
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()

    def _ask_export(self) -> None:
        dialog = QFileDialog(self, "Export clusters, without passwords", "clusters.toml", _FILTER)
        dialog.setAcceptMode(QFileDialog.AcceptMode.AcceptSave)
        dialog.setDefaultSuffix("toml")
        dialog.fileSelected.connect(lambda path: self.export_file(Path(path)))
        dialog.finished.connect(dialog.deleteLater)
        dialog.open()

    # What is shown

    def _say(self, sentence: str) -> None:
        show_text(self.problem, sentence)
        self.problem.setVisible(bool(sentence))

    def _show(self, rows: Sequence[Row]) -> None:
        chosen = self._chosen()
        self.model.show(rows)
        for number, row in enumerate(self.model.rows):
            self.table.setFirstColumnSpanned(number, QModelIndex(), isinstance(row, str))
        first = next((row for row in self.model.rows if isinstance(row, Profile)), None)
        chosen = chosen or first
        self._choose(chosen.id if isinstance(chosen, Profile) else chosen)
        last = self._shelf.last
        self.undo.setText(f"Undo: {last}" if last else "Undo")
        self.undo.setEnabled(bool(last))
        self._offer()

    def _choose(self, name: str | None) -> None:
        """Go to the cluster of this id, or to the group of this name."""
        names = [row if isinstance(row, str) else row.id for row in self.model.rows]
        if name in names:
            self.table.setCurrentIndex(self.model.index(names.index(name), 0))

    def _offer(self) -> None:
        is_cluster = isinstance(self._chosen(), Profile)
        for button in (self.open_, self.edit, self.copy, self.remove):
            button.setEnabled(is_cluster)

    def _build(self) -> None:
        table = self.table
        table.setModel(self.model)
        table.setAccessibleName("Saved clusters by group")
        table.setProperty("kind", "ledger")
        table.setRootIsDecorated(False)
        table.setItemDelegate(self._delegate)
        table.setSelectionMode(QAbstractItemView.SelectionMode.SingleSelection)
        table.setDragDropMode(QAbstractItemView.DragDropMode.InternalMove)
        table.setDropIndicatorShown(True)
        table.setDragDropOverwriteMode(False)
        header = table.header()
        header.setStretchLastSection(False)
        header.setSectionResizeMode(ProfileColumn.GATEWAYS, QHeaderView.ResizeMode.Stretch)
        for column, width in _WIDTHS_PX.items():
            table.setColumnWidth(column, width)
        hint = ElidedLabel("faint")
        hint.show_line("Drag a cluster to move it, or press Alt+↑ and Alt+↓. Press F2 to rename a group.")
        self._connect_signals()
        row = QHBoxLayout()
        row.setSpacing(GAP)
        for button in (self.edit, self.copy, self.remove, self.undo):
            row.addWidget(button)
        row.addWidget(hint, 1)
        close = QPushButton("Close")
        close.clicked.connect(self.reject)
        self.body.setSpacing(PAD)
        for part in (self.problem, self.empty):
            self.body.addWidget(part)
        self.body.addWidget(table, 1)
        self.body.addLayout(row)
        self.add_buttons(close, self.open_, left=(self.import_, self.export))

    def _connect_signals(self) -> None:
        self.model.move_asked.connect(self._move)
        self.model.rename_asked.connect(self._rename)
        self.table.selectionModel().currentRowChanged.connect(lambda _now, _before: self._offer())
        self.table.activated.connect(lambda _index: self._connect_to_chosen())
        self.open_.clicked.connect(self._connect_to_chosen)
        self.edit.clicked.connect(lambda: self._emit_selected(self.edit_asked))
        self.copy.clicked.connect(self._duplicate)
        self.remove.clicked.connect(self._remove)
        self.undo.clicked.connect(self._undo)
        self.import_.clicked.connect(self._ask_import)
        self.export.clicked.connect(self._ask_export)
        for keys, act in (
            ("Alt+Up", lambda: self._step(-1)),
            ("Alt+Down", lambda: self._step(1)),
            ("Delete", self._remove),
            ("Ctrl+Z", self._undo),
        ):
            shortcut = QShortcut(QKeySequence(keys), self.table)
            shortcut.setContext(Qt.ShortcutContext.WidgetShortcut)
            shortcut.activated.connect(act)


class ImportDialog(ModalDialog):
    """Open it with `show_dialog`. If accepted, `chosen` are the selected clusters. Identical ones are not listed."""

    def __init__(self, incoming: Sequence[Incoming], parent: QWidget) -> None:
        super().__init__("Import clusters", parent, *_IMPORT_PX)
        self.list = QListWidget()
        self.list.setAccessibleName("Clusters in the file")
        self.list.setWordWrap(True)
        self.list.setProperty("kind", "bare")
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        offered = [one for one in incoming if one.before is None or one.differing]
        self._offered = offered
        for one in offered:
            item = QListWidgetItem(incoming_text(one), self.list)
            item.setFlags(Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsUserCheckable | Qt.ItemFlag.ItemIsSelectable)
            item.setCheckState(Qt.CheckState.Checked)
        same = len(incoming) - len(offered)
        left = (
            f"{same} is already saved, with the same values."
            if same == 1
            else f"{same} are already saved, with the same values."
        )
        head = "Nothing is saved until you click Import." if offered else "This file contains no new clusters."
        cancel, self.accept_button = QPushButton("Cancel"), QPushButton("Import")
        self.accept_button.setEnabled(bool(offered))
        self.accept_button.clicked.connect(self.accept)
        cancel.clicked.connect(self.reject)
        self.body.addWidget(make_note(f"{head} {left}" if same else head))
        self.body.addWidget(self.list, 1)
        self.add_buttons(cancel, self.accept_button)

    @property
    def chosen(self) -> tuple[Incoming, ...]:
        """Those that are ticked."""
        return tuple(
            one for row, one in enumerate(self._offered) if self.list.item(row).checkState() is Qt.CheckState.Checked
        )


def incoming_text(one: Incoming) -> str:
    """Return what importing would do to a cluster."""
    name, where = one.profile.name, gateways_text(one.profile)
    if one.before is None:
        return f"New: {name} ({where})"
    keys = ", ".join(key_names().get(key, key) for key in one.differing)
    text = f"Replaces {one.before.name}. Different: {keys}."
    if one.keeps_secrets:
        return text
    return text + f" Its address changes to {where}, so the saved password is deleted."


def key_names() -> dict[str, str]:
    """The keys of a profile as people call them."""
    return {
        "name": "name",
        "addresses": "addresses",
        "username": "user",
        "group": "group",
        "environment": "environment",
        "colour": "colour",
        "ca_file": "CA file",
        "cert_file": "Client certificate",
        "key_file": "Private key",
        "tls_server_name": "TLS server name",
        "allows_plain_text": "unencrypted connection",
        "topics": "subscriptions",
        "opaque_token_life_s": "token lifetime",
        "login_path": "login path",
    }
