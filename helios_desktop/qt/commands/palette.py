"""Command palette widget, with fuzzy search for actions, nodes, clusters and notes."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from PySide6.QtCore import QAbstractListModel, QEvent, QModelIndex, QObject, QPointF, QRectF, QSize, Qt, Signal
from PySide6.QtGui import QColor, QFocusEvent, QKeyEvent, QKeySequence, QPainter
from PySide6.QtWidgets import (
    QApplication,
    QFrame,
    QLineEdit,
    QListView,
    QSizePolicy,
    QStyle,
    QStyledItemDelegate,
    QStyleOptionViewItem,
    QWidget,
)
from shiboken6 import isValid

from helios_desktop.core.text.sentences import plural
from helios_desktop.qt.commands.palette_entries import (
    WORD_START,
    PaletteEntry,
    QuerySource,
    Source,
    TitleIndex,
    normalize,
)
from helios_desktop.qt.style.dimensions import MARGIN, scaled
from helios_desktop.qt.style.icons import ICON_PX, draw_symbol, line_icon
from helios_desktop.qt.style.style_sheet import PAD
from helios_desktop.qt.style.theme import Theme
from helios_desktop.qt.widgets.dialogs import MEDIUM, Index
from helios_desktop.qt.widgets.labels import make_label, show_text
from helios_desktop.qt.widgets.layouts import hbox, vbox
from helios_desktop.qt.widgets.painting import (
    SEMIBOLD,
    draw_background,
    draw_environment,
    draw_text,
    measure_text,
)

_MAX_ROWS: Final = 14
_PAGE: Final = 10
_FIRST_ENTRY_ROW: Final = 1
"""Row index of the first entry. Row 0 is its group heading."""
_MAX_RECENT: Final = 30
_STAYS_OPEN: Final = frozenset({Qt.FocusReason.ActiveWindowFocusReason, Qt.FocusReason.PopupFocusReason})


class PaletteModel(QAbstractListModel):
    """List model of matching palette entries under group headings. The group with the best match comes first.

    Within a group, the best match is first, and unavailable entries are last.
    """

    def __init__(self) -> None:
        super().__init__()
        self.words: tuple[str, ...] = ()
        """The normalized words of the query."""
        self._rows: list[str | PaletteEntry] = []
        self._letters: dict[int, frozenset[int]] = {}
        self.show((), ())

    def show(self, entries: Sequence[PaletteEntry], recent: Sequence[str]) -> None:
        """Replace the entries. `recent` lists the IDs of recently used entries, most recent first."""
        self._entries = entries
        self._titles = TitleIndex(
            [(entry.title, f"{entry.group} {entry.label} {entry.detail} {entry.synonyms}") for entry in entries]
        )
        ages = {name: age for age, name in enumerate(recent)}
        self._recent: Mapping[int, int] = {
            place: ages[entry.id] for place, entry in enumerate(entries) if entry.id in ages
        }
        self.search("")

    def search(self, query: str, query_entries: Iterable[PaletteEntry] = ()) -> None:
        """Filter the list by `query`.

        `query_entries` are extra entries generated from the query, such as a time to jump to.
        """
        self.beginResetModel()
        self.words = tuple(normalize(query).split())
        matches = self._titles.find(query, self._recent)
        # The sort is stable, so enabled and disabled entries each keep their ranking.
        matches.sort(key=lambda match: bool(self._entries[match.title_index].disabled_reason))

        found = [(entry, frozenset[int]()) for entry in query_entries]
        found += ((self._entries[match.title_index], match.letters) for match in matches)
        groups: dict[str, list[tuple[PaletteEntry, frozenset[int]]]] = {}
        for entry, letters in sorted(found, key=lambda item: item[0].ranks_last):
            groups.setdefault(entry.group, []).append((entry, letters))

        self._rows = []
        self._letters = {}
        for name, group in groups.items():
            self._rows.append(name)
            for entry, letters in group:
                self._letters[len(self._rows)] = letters
                self._rows.append(entry)
        self.endResetModel()

    @property
    def count(self) -> int:
        """The number of matching entries."""
        return len(self._letters)

    def entry(self, row: int) -> PaletteEntry | None:
        """Return the entry at `row`, or None for a group heading or an out-of-range row."""
        if not 0 <= row < len(self._rows):
            return None
        content = self._rows[row]
        return content if isinstance(content, PaletteEntry) else None

    def letters(self, row: int) -> frozenset[int]:
        """Return the positions in the row's title that match the typed letters."""
        return self._letters.get(row, frozenset())

    def rowCount(self, parent: Index = QModelIndex()) -> int:  # noqa: B008 - Qt's own signature
        """Return the number of rows."""
        return 0 if parent.isValid() else len(self._rows)

    def flags(self, index: Index) -> Qt.ItemFlag:
        """Return the item flags. All entries are selectable, even unavailable ones, but group headings are not."""
        if self.entry(index.row()) is None:
            return Qt.ItemFlag.NoItemFlags
        return Qt.ItemFlag.ItemIsEnabled | Qt.ItemFlag.ItemIsSelectable

    def data(self, index: Index, role: int = Qt.ItemDataRole.DisplayRole) -> Any:
        """Return a row's display text or accessible text, or None for other roles."""
        if not index.isValid():
            return None
        entry = self.entry(index.row())
        match role:
            case Qt.ItemDataRole.DisplayRole:
                return self._rows[index.row()] if entry is None else entry.title
            case Qt.ItemDataRole.AccessibleTextRole if entry is not None:
                state = "active" if entry.is_on else ""
                parts = (entry.title, entry.group, entry.label, entry.detail, state, entry.keys, entry.disabled_reason)
                return ", ".join(filter(None, parts))
            case _:
                return None


class PaletteDelegate(QStyledItemDelegate):
    """Item delegate that draws `PaletteModel` rows with the matched letters in bold."""

    def __init__(self, model: PaletteModel, theme: Theme) -> None:
        super().__init__()
        self.theme = theme
        self._model = model

    def sizeHint(self, option: QStyleOptionViewItem, _index: Index) -> QSize:
        """Return the preferred size."""
        return QSize(0, 2 * option.fontMetrics.height())

    def paint(self, painter: QPainter, option: QStyleOptionViewItem, index: Index) -> None:
        """Draw a group heading or an entry."""
        theme = self.theme
        entry = self._model.entry(index.row())
        area = QRectF(option.rect)
        middle = area.center().y()
        if entry is None:
            draw_text(painter, area.left() + 20, middle + 2, str(index.data()), colour=theme.text_secondary)
            return

        is_current = bool(option.state & QStyle.StateFlag.State_Selected)
        if is_current:
            draw_background(painter, area.adjusted(8, 0, -8, 0), theme.dialog_button)

        muted = theme.text_secondary if is_current else theme.text_tertiary
        if entry.disabled_reason:
            hint = ""
        elif is_current:
            hint = entry.keys or "Enter"
        else:
            hint = entry.keys
        hint_left = area.right() - 20 - measure_text(hint)
        draw_text(painter, hint_left, middle, hint, colour=muted)
        right = hint_left - 12

        symbol = "check" if entry.is_on else entry.symbol
        colour = theme.accent if symbol == "star" else theme.text_secondary
        draw_symbol(painter, symbol, QPointF(area.left() + 28, middle), colour)

        text_colour = muted if entry.disabled_reason else theme.text
        title_letters = self._model.letters(index.row())
        left = area.left() + 44
        left = _draw_marked(painter, left, middle, entry.title, bold=title_letters, colour=text_colour, right=right)
        if entry.label:
            left = draw_environment(painter, QPointF(left + 8, middle), entry.label, theme)

        words = self._model.words
        detail = entry.disabled_reason or entry.detail
        detail_letters = _prefix_positions(detail, words)
        if not (title_letters or detail_letters or entry.disabled_reason) and _prefix_positions(entry.synonyms, words):
            detail = f"also: {entry.synonyms}"
            detail_letters = _prefix_positions(detail, words)
        _draw_marked(painter, left + 8, middle, detail, bold=detail_letters, colour=theme.text_secondary, right=right)


def _draw_marked(
    painter: QPainter, left: float, middle: float, text: str, bold: frozenset[int], colour: QColor, right: float
) -> float:
    """Draw partly bold text, and return the x position where it ends.

    `bold` contains the indices of the bold characters. The text starts at the x position `left`, is truncated at
    `right`, and is vertically centred on `middle`.
    """
    begin = 0
    for end in range(1, len(text) + 1):
        if end == len(text) or (end in bold) is not (begin in bold):
            if left >= right:
                return left
            weight = SEMIBOLD if begin in bold else SEMIBOLD.Normal
            left = draw_text(painter, left, middle, text[begin:end], colour, weight=weight, width=right - left)
            begin = end
    return left


def _prefix_positions(text: str, words: Sequence[str]) -> frozenset[int]:
    """Return the character positions in `text` where any of `words` matches the start of a word."""
    normalized_text = normalize(text)
    positions: set[int] = set()
    for word in words:
        for match in re.finditer(WORD_START + re.escape(word), normalized_text):
            positions.update(range(match.start(), match.end()))
    return frozenset(positions)


class Palette(QFrame):
    """Command palette: a search field and result list shown over the dimmed window. The window keeps updating.

    Args:
        window: The widget to cover.
        theme: The initial colours.
        sources: Called for the entries each time the palette opens.
        recent: The IDs of the recently used entries, latest first.
        query_source: Called for additional entries each time the query changes.
    """

    used = Signal(object)
    """Emitted with the IDs of the recently used entries, latest first.

    Persist them, and pass them as `recent` when the palette is next created.
    """

    def __init__(
        self,
        window: QWidget,
        theme: Theme,
        sources: Sequence[Source],
        recent: Sequence[str] = (),
        query_source: QuerySource = lambda _query, _is_asked: (),
    ) -> None:
        super().__init__(window)
        self._window = window
        self._sources = sources
        self._query_source = query_source
        self._recent = tuple(recent)
        self._previous_focus: QWidget | None = None
        self._asks_time = False

        self.box = QFrame(self)
        self.field = QLineEdit()
        self.count = make_label(kind="dim")
        self.model = PaletteModel()
        self.list = QListView()
        self._delegate = PaletteDelegate(self.model, theme)
        self._symbol = make_label()

        self._build()
        self.set_theme(theme)
        self.hide()

    def set_theme(self, theme: Theme) -> None:
        """Apply a theme."""
        self._delegate.theme = theme
        self._symbol.setPixmap(line_icon("search", theme.text_secondary).pixmap(ICON_PX))
        self.update()

    def open(self) -> None:
        """Open the palette with an empty query, or close it if it is open."""
        if self.isVisible():
            self._leave()
            return

        entries = [entry for source in self._sources for entry in source()]
        self._open("Search for an action, a node, a cluster, a note…", entries)

    def ask_time(self) -> None:
        """Open the palette for entering a time only."""
        self._open("Go to a time, such as 10:30, 8 min ago or 2026-12-23 10:30:00 UTC", [])

    def _open(self, placeholder: str, entries: Sequence[PaletteEntry]) -> None:
        if not self.isVisible():
            self._previous_focus = QApplication.focusWidget()
        self._asks_time = not entries
        self.field.clear()
        self.field.setPlaceholderText(placeholder)
        self.model.show(entries, self._recent)
        self._select(_FIRST_ENTRY_ROW)

        self._window.installEventFilter(self)
        self.show()
        self.raise_()
        self.field.setFocus(Qt.FocusReason.ShortcutFocusReason)

    def run(self, index: QModelIndex) -> None:
        """Close the palette and run the entry at `index`. Do nothing if the entry is disabled."""
        entry = self.model.entry(index.row())
        if entry is None or entry.disabled_reason:
            return

        other_ids = [entry_id for entry_id in self._recent if entry_id != entry.id]
        self._recent = (entry.id, *other_ids)[:_MAX_RECENT]
        self.used.emit(self._recent)
        self._leave()
        entry.run()

    def _leave(self) -> None:
        """Close the palette and restore the previous focus."""
        widget = self._previous_focus
        if widget is not None and isValid(widget) and widget.isVisible():
            widget.setFocus(Qt.FocusReason.OtherFocusReason)
        self._close()

    def _close(self) -> None:
        """Hide the palette, and free its entries."""
        self.hide()
        self._window.removeEventFilter(self)
        self.model.show((), ())

    def _search(self, query: str) -> None:
        self.model.search(query, self._query_source(query, self._asks_time))
        self._select(_FIRST_ENTRY_ROW)

    def _select(self, row: int, step: int = 1) -> None:
        """Select `row`, skipping group headings in the direction of `step`."""
        count = self.model.rowCount()
        row = min(max(row, 0), count - 1)
        while 0 <= row < count and self.model.entry(row) is None:
            row += step
        if row < 0:
            row = _FIRST_ENTRY_ROW

        index = self.model.index(row, 0)
        self.list.setCurrentIndex(index)
        if row == _FIRST_ENTRY_ROW:
            self.list.scrollToTop()

        show_text(self.count, plural(self.model.count, "result") if self.model.count else "No results")
        self.field.setAccessibleDescription(str(index.data(Qt.ItemDataRole.AccessibleTextRole) or self.count.text()))
        self._place()

    # Input

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Handle the navigation, Enter and Escape keys that the search field does not consume."""
        row = self.list.currentIndex().row()
        last = self.model.rowCount() - 1
        match event.key():
            case Qt.Key.Key_Down:
                self._select(0 if row == last else row + 1)
            case Qt.Key.Key_Up:
                self._select(last if row <= _FIRST_ENTRY_ROW else row - 1, step=-1)
            case Qt.Key.Key_PageDown:
                self._select(row + _PAGE)
            case Qt.Key.Key_PageUp:
                self._select(row - _PAGE, step=-1)
            case Qt.Key.Key_Return | Qt.Key.Key_Enter:
                self.run(self.list.currentIndex())
            case Qt.Key.Key_Escape:
                self._leave()
            case _:
                # Nothing typed here may reach the window beneath.
                event.accept()

    def mousePressEvent(self, _event: object) -> None:
        """Close the palette on a click outside of it."""
        self._leave()

    def focusNextPrevChild(self, _is_next: bool) -> bool:
        """Keep the focus in the palette when Tab is pressed."""
        return True

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Keep the palette centred when the window is resized, and close it on focus loss or Ctrl+W."""
        if watched is self.field:
            if isinstance(event, QFocusEvent) and event.lostFocus() and event.reason() not in _STAYS_OPEN:
                self._close()
            elif isinstance(event, QKeyEvent) and QKeySequence(event.keyCombination()) == QKeySequence("Ctrl+W"):
                event.accept()  # otherwise, the window's shortcut closes the cluster behind the palette
                self._leave()
                return True
        elif event.type() is QEvent.Type.Resize:
            self._place()
        return False

    # Layout

    def _place(self) -> None:
        self.setGeometry(self._window.rect())
        rows = min(self.model.rowCount(), _MAX_ROWS)
        self.list.setVisible(rows > 0)
        self.box.setMaximumHeight(self.field.sizeHint().height() + 3 * PAD + rows * self.list.sizeHintForRow(0))

    def _build(self) -> None:
        self.setProperty("kind", "scrim")
        self.box.setProperty("kind", "dialog")
        self.setAccessibleName("Command palette")

        self.field.setProperty("kind", "bare")
        self.field.setAccessibleName("Search")
        self.field.textChanged.connect(self._search)

        self.list.setProperty("kind", "bare")
        self.list.setModel(self.model)
        self.list.setItemDelegate(self._delegate)
        self.list.setFocusPolicy(Qt.FocusPolicy.NoFocus)
        self.list.setHorizontalScrollBarPolicy(Qt.ScrollBarPolicy.ScrollBarAlwaysOff)
        self.list.setVerticalScrollMode(QListView.ScrollMode.ScrollPerPixel)
        self.list.setAccessibleName("Results")
        self.list.clicked.connect(self.run)

        head = QFrame()
        head.setProperty("kind", "header")
        head.setLayout(hbox(self._symbol, self.field, self.count, margins=(20, PAD, 20, PAD), grows=self.field))
        head.setSizePolicy(QSizePolicy.Policy.Preferred, QSizePolicy.Policy.Fixed)

        self.list.setMinimumHeight(1)
        self.box.setLayout(vbox(head, self.list, gap=4, margins=(1, 1, 1, 1)))
        self.box.setMaximumWidth(scaled(MEDIUM))
        column = vbox(self.box, None, grows=self.box)
        self.setLayout(hbox(None, column, None, margins=(MARGIN, 3 * MARGIN, MARGIN, MARGIN), grows=column))
        self.field.installEventFilter(self)
