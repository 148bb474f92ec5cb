"""A hand that does anything to the window: clicks, keys, the wheel, sizes, actions. By a seed."""

import random
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple

from PySide6.QtCore import QPoint, QPointF, QRect, Qt
from PySide6.QtGui import QTextCursor, QWheelEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QAbstractButton, QApplication, QFileDialog, QWidget
from shiboken6 import isValid

from helios_desktop.core.graphs.definitions import METRIC
from helios_desktop.core.model.incident import Incident
from helios_desktop.qt.connect.fields import ChoiceBar
from helios_desktop.qt.graphs.graph_list import GraphList
from helios_desktop.qt.inspector.details_page import DetailsText
from helios_desktop.qt.window.demo_panel import STOP_LEADER
from helios_desktop.qt.window.main_window import MainWindow
from helios_desktop.qt.window.subscriptions import TopicSwitch

_KEYS: Final = (
    *(Qt.Key.Key_Tab, Qt.Key.Key_Backtab, Qt.Key.Key_Return, Qt.Key.Key_Escape, Qt.Key.Key_Space, Qt.Key.Key_Delete),
    *(Qt.Key.Key_Up, Qt.Key.Key_Down, Qt.Key.Key_Left, Qt.Key.Key_Right, Qt.Key.Key_Home, Qt.Key.Key_End),
    *(Qt.Key.Key_PageUp, Qt.Key.Key_PageDown, Qt.Key.Key_F2, Qt.Key.Key_F5, Qt.Key.Key_L, Qt.Key.Key_E, Qt.Key.Key_B),
    *(Qt.Key.Key_W, Qt.Key.Key_P, Qt.Key.Key_G, Qt.Key.Key_I, Qt.Key.Key_BracketLeft, Qt.Key.Key_BracketRight),
)
_MODIFIERS: Final = (
    *(Qt.KeyboardModifier.NoModifier,) * 6,
    Qt.KeyboardModifier.ShiftModifier,
    Qt.KeyboardModifier.ControlModifier,
)
_TEXTS: Final = ("node1", "leader", "(", ".*", "10:30", "-5m", "<b>", "0", "127.0.0.1:9", "99999999999999999999")
_CHOICES: Final = (
    ("click", 40),
    ("key", 22),
    ("act", 12),
    ("wheel", 8),
    ("type", 6),
    ("size", 4),
    ("close", 6),
    ("incident", 3),
    ("aim", 14),
)
_SEARCHED_EVENTS: Final = 2_000
_START_NODE: Final = "Start a node"


class Target(NamedTuple):
    """A control that random clicks hardly ever hit.

    places: yields where it is in a widget, if it is there
    way:    the actions that bring it into view, one per step; "incident" opens one
    """

    places: Callable[[QWidget], Iterator[QRect]]
    way: tuple[str, ...]


def _whole(matches: Callable[[QWidget], bool]) -> Callable[[QWidget], Iterator[QRect]]:
    return lambda widget: iter([widget.rect()] * matches(widget))


def _button(*beginnings: str) -> Callable[[QWidget], Iterator[QRect]]:
    return _whole(lambda widget: isinstance(widget, QAbstractButton) and widget.text().startswith(beginnings))


def _metrics(widget: QWidget) -> Iterator[QRect]:
    if isinstance(widget, GraphList):
        for number, row in enumerate(widget.graphs.rows):
            if row.key.startswith(METRIC):
                yield widget.visualRect(widget.graphs.index(number, 0))


def _links(beginning: str) -> Callable[[QWidget], Iterator[QRect]]:
    def places(widget: QWidget) -> Iterator[QRect]:
        if isinstance(widget, DetailsText):
            cursor = QTextCursor(widget.document())
            while cursor.movePosition(QTextCursor.MoveOperation.NextCharacter):
                if cursor.charFormat().anchorHref().startswith(beginning):
                    at = widget.cursorRect(cursor).center() - QPoint(3, 0)
                    if widget.anchorAt(at):
                        yield QRect(at, at)

    return places


TARGETS: Final = {
    "a subscription": Target(_whole(lambda one: isinstance(one, TopicSwitch)), ("cluster.demo", "subscriptions.show")),
    STOP_LEADER: Target(_button(STOP_LEADER), ("cluster.demo",)),
    _START_NODE: Target(_button("Start node"), ("cluster.demo",)),
    "a custom metric": Target(_metrics, ("cluster.demo", "size")),
    "Copy as text": Target(_button("Copy as text"), ("cluster.demo", "incident")),
    "Incident report": Target(_button("Incident report"), ("cluster.demo", "incident")),
    "the copy button of a command": Target(_links("command:"), ("cluster.demo", "size", "incident")),
    "a piece of evidence": Target(_links("raw:"), ("cluster.demo", "size", "incident")),
    "a choice of the Connect dialog": Target(
        _whole(lambda one: isinstance(one.parent(), ChoiceBar)), ("cluster.connect",)
    ),
}
PAST_INCIDENT: Final = "a past incident"


class Hand:
    """`step` does one thing, and first says which. By the same `rng`, the same window gets the same steps.

    reached: how often each of `TARGETS` was clicked, and in how many steps the window showed `PAST_INCIDENT`
    """

    def __init__(self, window: MainWindow, rng: random.Random, say: Callable[[str], None]) -> None:
        self._window = window
        self._rng = rng
        self._say = say
        self._target = ""
        self._way: list[str] = []
        self.reached = Counter(dict.fromkeys((*TARGETS, PAST_INCIDENT), 0))

    def step(self) -> None:
        """Do something. What it does may run a menu's own loop: call it from a timer, never in a coroutine."""
        window, on_top = self._window, QApplication.activeModalWidget()
        if isinstance(on_top, QFileDialog):
            self._answer(on_top)
            return
        self.reached[PAST_INCIDENT] += window.view.is_past_incident
        kinds, weights = zip(*_CHOICES, strict=True)
        self._do(self._approach(window) if self._way else self._rng.choices(kinds, weights)[0])

    def _do(self, kind: str) -> None:
        window = self._window
        match kind:
            case "aim":
                # Those that are hard to reach get more attempts.
                (self._target,) = self._rng.choices(list(TARGETS), [1 / (1 + self.reached[one]) for one in TARGETS])
                self._way = ["close", *TARGETS[self._target].way, "wait", "wait"]
            case "click":
                self._click(self._widget(window))
            case "wheel":
                self._wheel(self._widget(window))
            case "key":
                self._press(window)
            case "type":
                self._type()
            case "act":
                self._act(window)
            case "incident":
                self._open_incident(window)
            case "size":
                size = self._rng.randint(300, 1900), self._rng.randint(200, 1000)
                self._say(f"resize to {size}")
                window.resize(*size)
            case "close":
                self._close()
            case "wait":
                pass
            case _:
                self._say(f"action {kind}")
                window.commands[kind].trigger()

    def _approach(self, window: MainWindow) -> str:
        """Click the target if it is in view. Otherwise return the next step of the way to it."""
        on_top = QApplication.activePopupWidget() or QApplication.activeModalWidget()
        found = [
            (widget, seen)
            for widget in (on_top or window).findChildren(QWidget)
            if widget.isVisible() and widget.isEnabled() and widget.window() is (on_top or window)
            for place in TARGETS[self._target].places(widget)
            if not (seen := place & _visible_part(widget)).isEmpty()
        ]
        if not found:
            step = self._way.pop(0)
            # No action can be reached beneath a dialog or a menu.
            return step if on_top is None or step == "wait" else "close"
        self._way = []
        self.reached[self._target] += 1
        widget, place = self._rng.choice(found)
        self._say(f"click {self._target} in {_name(widget)}")
        top = widget.window()
        QTest.mouseClick(top.windowHandle(), Qt.MouseButton.LeftButton, pos=widget.mapTo(top, place.center()))
        if self._target == STOP_LEADER and self._rng.random() < 0.5:
            # The same button starts the node again, once the window knows that it is stopped.
            self._target, self._way = _START_NODE, ["wait"] * 40
        return "wait"

    def _widget(self, window: MainWindow) -> QWidget:
        """One that can be seen, in what is open above the others."""
        on_top = QApplication.activePopupWidget() or QApplication.activeModalWidget()
        tops = [top for top in QApplication.topLevelWidgets() if top.isVisible() and top.parent() is not None]
        root = on_top or self._rng.choice([window, window, *sorted(tops, key=_name)])
        shown = [root, *(one for one in root.findChildren(QWidget) if one.isVisible() and one.window() is root)]
        # Buttons do more than grounds.
        buttons = [one for one in shown if isinstance(one, QAbstractButton)]
        return self._rng.choice(buttons if buttons and self._rng.random() < 0.5 else shown)

    def _click(self, widget: QWidget) -> None:
        seen = widget.visibleRegion().boundingRect()
        if seen.isEmpty():  # scrolled out of sight
            return
        at = seen.topLeft() + QPoint(self._rng.randrange(seen.width()), self._rng.randrange(seen.height()))
        (button,) = self._rng.choices((Qt.MouseButton.LeftButton, Qt.MouseButton.RightButton), (8, 1))
        modifiers = self._rng.choice(_MODIFIERS)
        click = QTest.mouseDClick if self._rng.random() < 0.15 else QTest.mouseClick
        self._say(f"{click.__name__} {button.name} {modifiers.name} on {_name(widget)} at {at.toTuple()}")
        # To the window: after a double click on the widget itself, Qt takes the button as held for ever.
        window, at = widget.window().windowHandle(), widget.mapTo(widget.window(), at)
        # A window larger than the screen has parts that no pointer reaches.
        if at.x() < window.width() and at.y() < window.height():
            click(window, button, modifiers, at)

    def _wheel(self, widget: QWidget) -> None:
        at, turn = QPointF(widget.rect().center()), self._rng.choice((-240, -120, 120, 240))
        self._say(f"wheel {turn} on {_name(widget)}")
        event = QWheelEvent(
            at,
            QPointF(widget.mapToGlobal(at)),
            QPoint(),
            QPoint(0, turn),
            Qt.MouseButton.NoButton,
            self._rng.choice(_MODIFIERS),
            Qt.ScrollPhase.NoScrollPhase,
            False,
        )
        QApplication.sendEvent(widget, event)

    def _press(self, window: MainWindow) -> None:
        key, modifiers = self._rng.choice(_KEYS), self._rng.choice(_MODIFIERS)
        if modifiers is Qt.KeyboardModifier.ControlModifier and key is Qt.Key.Key_W:
            modifiers = Qt.KeyboardModifier.NoModifier  # closes the cluster
        to = QApplication.activePopupWidget() or QApplication.focusWidget() or window
        self._say(f"{key.name} {modifiers.name} to {_name(to)}")
        QTest.keyClick(to, key, modifiers)

    def _type(self) -> None:
        to, text = QApplication.focusWidget(), self._rng.choice(_TEXTS)
        if to is not None:
            if to.accessibleName() in {"Hosts", "Jump host", "Endpoints", "Addresses"}:
                text = "127.0.0.1:9 "  # with any other text, the user's ssh could log in to a real machine
            self._say(f"type {text!r} into {_name(to)}")
            QTest.keyClicks(to, text)

    def _act(self, window: MainWindow) -> None:
        offered = [
            action.id
            for action in window.commands
            if action.id != "program.quit" and window.commands[action.id].isEnabled()
        ]
        name = self._rng.choice(offered)
        self._say(f"action {name}")
        window.commands[name].trigger()

    def _open_incident(self, window: MainWindow) -> None:
        """Open one as its row in the timeline does, which a random click hardly ever hits."""
        if window.view.source is None:
            return
        log = window.view.source.log
        bodies = (log[number].body for number in range(max(log.first, log.end - _SEARCHED_EVENTS), log.end))
        if incidents := [body for body in bodies if isinstance(body, Incident)]:
            incident = self._rng.choice(incidents)
            self._say(f"open an incident that {'lasts' if incident.until_ns is None else 'is over'}")
            window.view.navigator.open_incident(incident)

    def _answer(self, chooser: QFileDialog) -> None:
        """Name a file, or none. What stands in the dialog is Qt's, and so are the faults of its list."""
        if self._rng.random() < 0.5:
            name = f"monkey {self._rng.randrange(5)}"
            self._say(f"choose the file {name!r}")
            chooser.selectFile(name)
            chooser.accept()
        else:
            self._say("choose no file")
            chooser.reject()

    def _close(self) -> None:
        """Close something that is open above the window, if anything is."""
        popup = QApplication.activePopupWidget()
        tops = (top for top in QApplication.topLevelWidgets() if isValid(top) and top.isVisible())
        above = sorted((top for top in tops if not isinstance(top, MainWindow)), key=_name)
        # What lies beneath a question cannot be reached before it is answered.
        top = popup or QApplication.activeModalWidget() or (self._rng.choice(above) if above else None)
        if top is not None:
            self._say(f"close {_name(top)}")
            top.close()


def _visible_part(widget: QWidget) -> QRect:
    """What its parents leave of it. Unlike in `visibleRegion`, its own children do not cover it."""
    part, parent = widget.rect(), widget
    while not parent.isWindow() and (above := parent.parentWidget()) is not None:
        parent = above
        part &= parent.rect().translated(widget.mapFrom(parent, QPoint()))
    # The screen can be smaller than the window's least size.
    return part & QRect(widget.mapFrom(parent, QPoint()), parent.windowHandle().size())


def _name(widget: QWidget) -> str:
    """Its class and name, and those of what it is in."""
    parts: list[str] = []
    at: QWidget | None = widget
    while at is not None and len(parts) < 4:
        parts.append(type(at).__name__ + (f"“{at.accessibleName()[:24]}”" if at.accessibleName() else ""))
        at = at.parentWidget()
    return " in ".join(parts)
