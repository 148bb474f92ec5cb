"""The header of the timeline: its views, and the filter as text, which menus and buttons change as well."""

from enum import StrEnum
from functools import partial
from typing import Final

from msgspec.structs import replace
from PySide6.QtCore import QEvent, QPoint, QStringListModel, Qt, QTimer, Signal
from PySide6.QtGui import QFocusEvent, QFont, QKeyEvent, QResizeEvent
from PySide6.QtWidgets import QButtonGroup, QCompleter, QHBoxLayout, QMenu, QWidget

from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.model.event_types import INCIDENT_TYPES
from helios_desktop.core.model.formatting import count_text
from helios_desktop.core.timeline.filter_text import FilterTextError, completions, filter_text, parse_filter
from helios_desktop.qt.style.measures import MARGIN, measures_for
from helios_desktop.qt.timeline.changes import CHANGE_TYPES
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.fields import SearchField
from helios_desktop.qt.widgets.flat_button import PADDING, FlatButton
from helios_desktop.qt.widgets.labels import ElidedLabel, show_kind, show_tip

_TYPING_MS: Final = 120
"""The filter is applied when the user stops typing for this long."""
_MAX_FIELD_PX: Final = 300
_MIN_FIELD_PX: Final = 120
_WORDS_FROM_PX: Final = 680
"""In less room, as beside the side panel of a small window, buttons with a symbol have no text."""


class Tab(StrEnum):
    """What the timeline lists."""

    TIMELINE = "timeline"
    INCIDENTS = "incidents"
    ALL = "all"


class _FilterField(SearchField):
    """Reports when the focus leaves it, since it is hidden then if it is empty."""

    blurred = Signal()

    def event(self, event: QEvent) -> bool:
        # On X11, Qt would take these shortcuts of the window for editing, as in Emacs.
        if (
            isinstance(event, QKeyEvent)
            and event.type() is QEvent.Type.ShortcutOverride
            and event.modifiers() == Qt.KeyboardModifier.ControlModifier
            and event.key() in (Qt.Key.Key_E, Qt.Key.Key_K)
        ):
            event.ignore()
            return False
        return super().event(event)

    def focusOutEvent(self, event: QFocusEvent) -> None:
        super().focusOutEvent(event)
        self.blurred.emit()


class TimelineHeader(QWidget):
    """`filter` is what the text says."""

    tab_changed = Signal()
    filter_changed = Signal()
    export_requested = Signal()
    left = Signal()
    """The user pressed a key that leads to the list."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._tab = Tab.TIMELINE
        self._has_error = False
        self._is_typing = False
        self.filter = EventFilter()
        self.new_incidents = 0
        """How many of the incidents the user has not seen yet."""
        self.tabs = {
            Tab.TIMELINE: FlatButton("Timeline"),
            Tab.INCIDENTS: FlatButton("Incidents"),
            Tab.ALL: FlatButton("All messages"),
        }
        self.message = ElidedLabel("faint")
        self.search_button = FlatButton("Filter", "search")
        self.search = _FilterField()
        self.nodes = FlatButton("All nodes", opens=True)
        self.export = FlatButton("Export…")
        self.more_graphs = FlatButton("More graphs", "plus")
        self._completions = QStringListModel(self)
        self._completer = QCompleter(self._completions, self)
        self._typing = QTimer(self, singleShot=True, interval=_TYPING_MS)
        self._build()
        self._connect()
        self._apply_theme()
        self._show_filter()

    @property
    def tab(self) -> Tab:
        """The view that is shown."""
        return self._tab

    def choose_tab(self, tab: Tab) -> None:
        """Show another view."""
        if tab is not self._tab:
            self._tab = tab
            self.tabs[tab].setChecked(True)
            self._apply_theme()
            self.tab_changed.emit()

    def choose(self, event_filter: EventFilter) -> None:
        """Filter by this, and write it into the search field."""
        self._typing.stop()
        self.search.setText(filter_text(event_filter))
        self._apply(event_filter)

    def choose_node(self, node: str | None) -> None:
        """Show what concerns this node only; None for all."""
        self.choose(replace(self.filter, nodes=None if node is None else frozenset({node})))

    def focus_search(self) -> None:
        """Open the search field."""
        # The window may get the focus later, as after the command palette.
        self._is_typing = True
        self._show_filter()
        self.search.setFocus(Qt.FocusReason.ShortcutFocusReason)
        self.search.selectAll()

    def show_message(self, sentence: str, *, is_error: bool = False) -> None:
        """Write a sentence beside the search field, "" for none."""
        self._has_error = is_error
        self.message.show_line(sentence)
        show_kind(self.message, "problem" if is_error else "faint")

    def show_count(self, text: str) -> None:
        """Write how many rows match, unless an error is shown."""
        if not self._has_error:
            self.show_message(text)

    def show_incidents(self, count: int) -> None:
        """Write the number of incidents into their tab."""
        new = f" ({count_text(self.new_incidents)} new)" if self.new_incidents else ""
        self.tabs[Tab.INCIDENTS].show_parts("Incidents", "dot" if new else "", count_text(count) + new)
        self._show_filter()  # the first status says whether there are nodes or members

    def _apply(self, event_filter: EventFilter) -> None:
        has_changed, self.filter = event_filter != self.filter, event_filter
        if event_filter.types and not event_filter.types & (INCIDENT_TYPES | CHANGE_TYPES):
            self.choose_tab(Tab.ALL)
        self.show_message("")
        self._show_filter()
        if has_changed:
            self.filter_changed.emit()

    def _apply_text(self) -> None:
        self._typing.stop()
        try:
            event_filter = parse_filter(self.search.text())
        except (FilterTextError, PatternError) as error:
            self.show_message(str(error), is_error=True)
            return
        self._apply(event_filter)

    def _typed(self, text: str) -> None:
        state = self._view.state
        found = completions(text, {"node": state.nodes, "source": state.observers})
        self._completions.setStringList(list(found))
        self._typing.start()

    def _completed(self, text: str) -> None:
        """Apply a completed value; after a completed key, offer its values."""
        self.search.setText(text)  # Qt does that only while the field has the focus
        self._typed(text)
        if text.endswith(":"):
            self._completer.complete()

    def _blurred(self) -> None:
        # The list of completions also takes the focus.
        popup = self._completer.popup()
        self._is_typing = popup is not None and popup.isVisible()
        self._show_filter()

    def _leave(self) -> None:
        self._apply_text()
        self.left.emit()

    def _show_filter(self) -> None:
        """Show the search field while it has a text or the focus, and the node that is selected."""
        nodes = self.filter.nodes or frozenset()
        has_more = replace(self.filter, nodes=None) != EventFilter() or len(nodes) > 1
        is_open = has_more or self._is_typing
        self.search.setVisible(is_open)
        self.search_button.setVisible(not is_open)
        noun = "members" if self._view.state.server == "member" else "nodes"
        text = f"{len(nodes)} {noun}" if len(nodes) > 1 else next(iter(nodes), f"All {noun}")
        self.nodes.show_parts(self._view.names.of(text), "")
        show_tip(self.nodes, "\n".join(sorted(nodes)))
        self.nodes.set_end_symbol("close" if nodes else "chevron_down")
        self.nodes.setAccessibleName("Show all nodes" if nodes else "Nodes")

    def _node_clicked(self) -> None:
        if self.filter.nodes is not None:
            self.choose_node(None)
            self._view.open_node(None)
            return
        menu = QMenu(self)
        menu.aboutToHide.connect(menu.deleteLater)
        for node in self._view.state.nodes:
            menu.addAction(self._view.names.of(node).replace("&", "&&"), partial(self.choose_node, node))
        _open_below(self.nodes, menu)

    def _apply_theme(self) -> None:
        theme, px = self._view.theme, measures_for(self.window().width()).body
        for tab, button in self.tabs.items():
            is_shown = tab is self._tab
            button.set_font_size(px, QFont.Weight.DemiBold if is_shown else QFont.Weight.Normal)
            button.set_colours(theme.text if is_shown else theme.text_secondary, theme.text_tertiary, theme.accent)
        for button in (self.search_button, self.nodes, self.export, self.more_graphs):
            button.set_font_size(px)
            button.set_colours(theme.text_secondary, theme.text_tertiary, theme.accent)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the font size of the window, and the room."""
        super().resizeEvent(event)
        has_words = self.width() >= _WORDS_FROM_PX
        for button, symbol in ((self.search_button, "search"), (self.more_graphs, "plus")):
            button.show_parts(button.accessibleName() if has_words else "", symbol)
            show_tip(button, "" if has_words else button.accessibleName())
        self._apply_theme()

    def _build(self) -> None:
        row = QHBoxLayout(self)
        row.setContentsMargins(MARGIN - PADDING, 0, MARGIN - PADDING, 0)
        row.setSpacing(4)
        group = QButtonGroup(self)
        for button in self.tabs.values():
            button.setCheckable(True)
            group.addButton(button)
            row.addWidget(button)
        self.tabs[self._tab].setChecked(True)
        row.addWidget(self.message, 2)
        for control in (self.search_button, self.search, self.nodes, self.export, self.more_graphs):
            row.addWidget(control, 3 if control is self.search else 0)
        self.message.setAlignment(Qt.AlignmentFlag.AlignRight | Qt.AlignmentFlag.AlignVCenter)
        self.more_graphs.hide()
        for named in (self.search_button, self.more_graphs):
            named.setAccessibleName(named.text())
        self.search.setPlaceholderText("node:node1 type:leader_change election")
        self.search.setAccessibleName("Filter the timeline")
        self.search.setMinimumWidth(_MIN_FIELD_PX)
        self.search.setMaximumWidth(_MAX_FIELD_PX)
        self._completer.setCaseSensitivity(Qt.CaseSensitivity.CaseInsensitive)
        self.search.setCompleter(self._completer)

    def _connect(self) -> None:
        for tab, button in self.tabs.items():
            button.clicked.connect(lambda _is_checked, tab=tab: self.choose_tab(tab))
        self.search_button.clicked.connect(self.focus_search)
        self.search.textEdited.connect(self._typed)
        self.search.textChanged.connect(lambda text: self._typing.start() if not text else None)
        self._completer.activated.connect(self._completed)
        self.search.left.connect(self._leave)
        self.search.blurred.connect(self._blurred)
        self._typing.timeout.connect(self._apply_text)
        self.nodes.clicked.connect(self._node_clicked)
        self.export.clicked.connect(self.export_requested)
        self._view.appearance_changed.connect(self._apply_theme)
        self._view.node_changed.connect(lambda: self.choose_node(self._view.node))


def _open_below(button: QWidget, menu: QMenu) -> None:
    menu.popup(button.mapToGlobal(QPoint(0, button.height())))
