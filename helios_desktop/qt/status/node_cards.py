"""The status panels: a card per node, in the order of their names. The style sheet has their colours."""

from collections.abc import Sequence
from typing import Final

from PySide6.QtCore import Qt
from PySide6.QtGui import QColor, QFontMetrics, QResizeEvent
from PySide6.QtWidgets import QGridLayout, QLayout, QPushButton, QSizePolicy, QWidget

from helios_desktop.core.model.member_colours import member_colours
from helios_desktop.core.model.report import Role
from helios_desktop.qt.status.card_text import TURNED_OFF, Card, CardValue, cards_of
from helios_desktop.qt.style.measures import MARGIN, scaled
from helios_desktop.qt.style.style_sheet import BODY, GAP, PAD, SMALL
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.boxes import hbox, vbox
from helios_desktop.qt.widgets.buttons import RowButton
from helios_desktop.qt.widgets.labels import (
    ElidedLabel,
    Symbol,
    Text,
    make_label,
    show_dimmed,
    show_kind,
    show_text,
    show_tip,
)
from helios_desktop.qt.widgets.painting import MEDIUM, SEMIBOLD, fit_name, fitting_size, measure_text

LEAVING_ORDER: Final = ("Last snapshot", "Database", "Version", "Uptime", "Applied", "Commit", "Lag")
"""If room is short, values leave all cards in this order. A click on a card shows them all."""
_MAX_VALUES: Final = 6
_MAX_FULL_ROWS: Final = 2
"""With more rows of cards, each has only its title."""
_IN_ONE_ROW: Final = 5
_MIN_CARD_PX: Final = 160
_TITLE_SIZE: Final = 15
_LONG_TITLE: Final = "★ node10 was unreachable"


class NodeCards(QWidget):
    """A grid with one card per node. A click opens the details of a node, and a second click closes them.

    Attributes:
        cards: The cards by node ID.
    """

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.cards: dict[str, NodeCard] = {}
        self._contents: Sequence[Card] = ()
        self._placed: tuple[int, list[str]] = 0, []
        self._grid = QGridLayout(self)
        self._grid.setContentsMargins(MARGIN, 0, MARGIN, 0)
        self._grid.setSpacing(GAP)
        self.setSizePolicy(QSizePolicy.Policy.Ignored, QSizePolicy.Policy.Fixed)
        self.setAccessibleName("Nodes")
        for changed in (view.appearance_changed, view.navigator.moved):
            changed.connect(self.refresh)

    def refresh(self) -> None:
        """Show a card per member from the view's state at the shown time, in a grid that fits the current width."""
        view = self._view
        if not (view.is_loading and self._contents):
            self._contents = self._read_cards()
        cards = self._contents
        show_dimmed(self, is_dimmed=view.is_loading)
        width = self.width() - 2 * MARGIN + GAP
        frame = 2 * PAD + GAP
        count = max(1, len(cards))
        # By the window's width, so that the side panel only makes the cards narrower.
        fitting = int((self.window().width() - 2 * MARGIN) / (measure_text(_LONG_TITLE, _TITLE_SIZE) + frame))
        rows = -(-count // max(1, fitting, min(_IN_ONE_ROW, self.window().width() // scaled(_MIN_CARD_PX))))
        columns = -(-count // rows)
        self._place(columns, [card.node for card in cards])
        room = width // columns - frame
        labels = _fitting_labels(cards, room) if rows <= _MAX_FULL_ROWS else None
        colours = member_colours([*view.latest.role_spans, *self.cards])
        for card in cards:
            colour = colours[card.node].dark if view.theme.name == "dark" else colours[card.node].light
            self.cards[card.node].show_card(card, QColor(colour), labels, room)

    def _read_cards(self) -> Sequence[Card]:
        view = self._view
        cards = cards_of(view.state, view.health, view.now_ns, view.times)
        return [_blank(card, view.missing) for card in cards] if view.missing else cards

    def _place(self, columns: int, nodes: list[str]) -> None:
        if (columns, nodes) == self._placed:
            return
        self._placed, before = (columns, nodes), self.cards
        self.cards = {node: before.pop(node) if node in before else NodeCard(self._view) for node in nodes}
        for gone in before.values():
            gone.hide()
            gone.deleteLater()
        for number, card in enumerate(self.cards.values()):
            self._grid.removeWidget(card)
            self._grid.addWidget(card, *divmod(number, columns))
            card.show()

    def resizeEvent(self, _event: QResizeEvent) -> None:
        """Show as much as there is room for."""
        self.refresh()


def _blank(card: Card, why: str) -> Card:
    """It has no old values, so nothing is dimmed, and the card need not be styled twice."""
    return card._replace(state=why, is_past=False, values=tuple(value._replace(is_old=False) for value in card.values))


def _fitting_labels(cards: Sequence[Card], room: int) -> set[str]:
    """Return the labels of the values that fit into `room` pixels on every card."""
    widths: dict[str, float] = {}
    for value in (value for card in cards for value in card.values):
        text = measure_text(value.text, BODY, MEDIUM) + (GAP if value.is_off else 0)
        widths[value.label] = max(widths.get(value.label, 0), measure_text(value.label, SMALL), text)
    for label in LEAVING_ORDER:
        if sum(width + 1 + PAD for width in widths.values()) - PAD > room:
            widths.pop(label, None)
    return set(widths)


class _Value(QWidget):
    """A value below its label. If it is turned off, `link` takes its place."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._label = make_label(kind="faint", font=ui_font(SMALL))
        self._text = make_label(font=ui_font(BODY, MEDIUM))
        self.link = QPushButton(TURNED_OFF)
        self.link.setProperty("kind", "back")
        self.link.setToolTip("Open the subscriptions")
        self.link.clicked.connect(view.subscriptions_requested)
        self.setLayout(vbox(self._label, self._text, hbox(self.link, None)))

    def show_value(self, value: CardValue, node: str) -> None:
        show_text(self._label, value.label)
        show_text(self._text, value.text)
        show_kind(self._text, "faint" if value.is_old else "")
        self._text.setHidden(value.is_off)
        self.link.setVisible(value.is_off)
        self.link.setAccessibleName(f"{value.label} of {node}: turned off")


class NodeCard(RowButton):
    """The card of one node, filled with `show_card`. A click opens or closes the node's details in `view`.

    Attributes:
        card: The shown contents.
        links: One link per value column, which replaces the value while its subscription is turned off.
    """

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.card = Card("", "question", "")
        self._drawn: tuple[object, ...] = ()
        self._symbol = Symbol()
        self._name = make_label(font=ui_font(_TITLE_SIZE, SEMIBOLD))
        self._state = Text("dim")
        self._note = make_label(kind="dim")
        self._placeholder = ElidedLabel("dim")
        self._values = [_Value(view) for _column in range(_MAX_VALUES)]
        self.links = [value.link for value in self._values]
        title = hbox(self._symbol, self._name, self._state, None, self._note, gap=GAP // 2)
        self._placeholder.setFixedHeight(sum(QFontMetrics(ui_font(px)).height() for px in (SMALL, BODY)))
        rows = vbox(
            title, hbox(*self._values, self._placeholder, gap=PAD), None, gap=2, margins=(PAD, GAP - 2, PAD, GAP - 2)
        )
        rows.setSizeConstraint(QLayout.SizeConstraint.SetNoConstraint)
        self.setLayout(rows)
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.setCheckable(True)
        self.clicked.connect(lambda is_checked: view.navigator.open_node(self.card.node if is_checked else None))

    def show_card(self, card: Card, colour: QColor, labels: set[str] | None, room: int) -> None:
        """Show a node.

        Args:
            card: The texts and the state of the node.
            colour: The colour of the node's lines in the graphs.
            labels: The labels of the values to show; None for only the title.
            room: The width for the texts, in pixels.
        """
        view = self._view
        theme = self._view.theme
        self.setChecked(view.node == card.node)
        for link in self.links:
            link.setEnabled(view.live is not None)
        drawn = card, colour, labels, room, view.names
        if drawn == self._drawn:
            return
        self.card = card
        self._drawn = drawn
        self.setAccessibleName(f"{card.node}: {card.state}")  # a screen reader would repeat a name with ages in it
        show_tip(self, f"{card.text}\n{card.reported}".strip())
        show_kind(self, _kind_of(card))
        if card.is_lost:
            ink = theme.on_critical
        elif card.is_past:
            ink = theme.text_tertiary
        else:
            ink = colour
        self._symbol.display(card.symbol, ink)
        values = [value for value in card.values if value.label in (labels or ())]
        for number, column in enumerate(self._values):
            column.setVisible(number < len(values))
        for value, column in zip(values, self._values, strict=False):
            column.show_value(value, card.node)
        self._placeholder.show_line(card.cause)
        self._placeholder.setVisible(labels is not None and not values)
        self._show_title(room - self._symbol.width() - GAP - 2)

    def _show_title(self, room: float) -> None:
        card = self.card
        least = min(measure_text(name, _TITLE_SIZE, SEMIBOLD) for name in ("node10", card.node))
        state = card.state if measure_text(card.state, _TITLE_SIZE) <= room - least else card.state.partition(",")[0]
        px = fitting_size(state, room - least, _TITLE_SIZE, BODY, SMALL)
        if measure_text(state, px) > room - least:  # the symbol says it too
            state = QFontMetrics(ui_font(px)).elidedText(state, Qt.TextElideMode.ElideRight, int(room - least))
        room -= measure_text(state, px)
        name = fit_name(self._view.names, card.node, _TITLE_SIZE, max(least, room))
        room -= measure_text(name, _TITLE_SIZE, SEMIBOLD) + scaled(GAP)
        notes = (card.cause, *card.cause_parts[:1]) if card.cause and self._placeholder.isHidden() else (card.note,)
        show_text(self._name, name)
        self._state.display(state, px)
        show_text(self._note, next((note for note in notes if measure_text(note, BODY) <= room), ""))
        self._note.setVisible(bool(self._note.text()))


def _kind_of(card: Card) -> str:
    states = {
        "lost": card.is_lost,
        "troubled": card.has_problem,
        "past": card.is_past,
        "leader": card.role is Role.LEADER,
    }
    return next((state for state, is_true in states.items() if is_true), "")
