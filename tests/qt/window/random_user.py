"""Generate random clicks, drags, scrolls and key presses, which Qt dispatches like real input."""

import asyncio
import random
from collections.abc import Callable
from pathlib import Path
from typing import Final

from PySide6.QtCore import QPoint, QPointF, Qt
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QAbstractButton, QAbstractScrollArea, QApplication, QComboBox, QDialog, QMenu, QWidget

from helios_desktop.qt.window.main_window import MainWindow
from tests.support.qt import user
from tests.support.qt.user import LEFT, NO_MODIFIER, RIGHT

_GRAPH_KEYS: Final = ("+", "-", "0", "Left", "Right", "Shift+Left", "Shift+Right")
_LIST_KEYS: Final = ("Up", "Down", "Shift+Down", "PgUp", "PgDown", "Home", "End", "Ctrl+A", "Ctrl+C")
_WINDOW_KEYS: Final = ("Esc", "Tab", "Return", "Ctrl+G", "Ctrl+Shift+G", "Ctrl+P", "Ctrl+I", "Ctrl+K", "Ctrl+E")
_FILTERS: Final = ("", "", "leader", "node:node1", "-snapshot", "(", "since:9999-12-31")
_SIZES: Final = ((640, 480), (1024, 700), (1280, 800), (1366, 700), (1920, 1050))
_REPEATS: Final = (1, 1, 1, 2, 5, 130)
"""Repeat counts for key presses and wheel steps. A held key repeats 130 times in four seconds."""


class RandomUser:
    """A simulated user of the main window and its menus. Dialogs are only opened and closed, to avoid writing files.

    Each step is logged to the `steps` file before it runs, so that the log is complete even after a crash.
    """

    def __init__(self, window: MainWindow, seed: int, steps: Path) -> None:
        self._window = window
        self._random = random.Random(seed)
        self._steps = steps
        self.note(f"seed {seed}")

    def note(self, step: str) -> None:
        """Log a step. pytest prints all steps after a failure."""
        print(step)
        with self._steps.open("a", encoding="utf-8") as file:
            print(step, file=file)

    async def act(self) -> None:
        """Perform a random action without waiting for its result, then close any menu or dialog."""
        weights = {
            self._click: 10,
            self._double_click: 2,
            self._drag: 3,
            self._turn_wheel: 2,
            self._press_key: 4,
            self._use_context_menu: 2,
            self._toggle_timeline: 1,
            self._type_filter: 0.5,
            self._resize: 0.3,
        }
        (action,) = self._random.choices(list(weights), list(weights.values()))
        await action()
        await self._choose_in_popup()
        while (front := self._in_front()) is not None:
            await self.press("Esc", front)

    async def press(self, keys: str, widget: QWidget | None = None, times: int = 1) -> None:
        """Press keys such as `Ctrl+L`, by default in the main window."""
        self.note(f"press {keys} × {times} in {_name(QApplication.focusWidget())}")
        await self._repeat(times, lambda: user.press(widget or self._window, keys))

    async def _repeat(self, times: int, send: Callable[[], None]) -> None:
        for _time in range(times):
            send()
            await asyncio.sleep(0)

    def _in_front(self) -> QWidget | None:
        covers = *self._window.findChildren(QDialog), self._window.command_controller.palette
        return QApplication.activePopupWidget() or next((cover for cover in covers if cover.isVisible()), None)

    def _point_at(self, verb: str, *candidates: QWidget) -> QPoint:
        """Move the pointer into a random visible candidate and return the position in window coordinates."""
        visible = [widget for widget in candidates if not widget.visibleRegion().isEmpty()]
        widget = self._random.choice(visible or [self._window])
        area = widget.visibleRegion().boundingRect()
        at = area.topLeft() + QPoint(self._random.randrange(area.width()), self._random.randrange(area.height()))
        self.note(f"{verb} {_name(widget)} at {at.x()}, {at.y()}")
        place = widget.mapTo(self._window, at)
        QTest.mouseMove(self._window.windowHandle(), place)
        return place

    def _targets(self) -> list[QWidget]:
        panels = self._window.panels
        controls = (QAbstractButton, QAbstractScrollArea, QComboBox)
        others: list[QWidget] = [
            widget for widget in self._window.findChildren(QWidget) if isinstance(widget, controls)
        ]
        groups: list[list[QWidget]] = [[panels.charts], [panels.timeline.rows], [*panels.nodes.cards.values()], others]
        return self._random.choices(groups, (3, 3, 1, 4))[0]

    async def _click(self) -> None:
        modifier = self._random.choice([NO_MODIFIER] * 9 + [Qt.KeyboardModifier.ShiftModifier])
        at = self._point_at(f"click with {modifier.name}", *self._targets())
        QTest.mouseClick(self._window.windowHandle(), LEFT, modifier, at)

    async def _double_click(self) -> None:
        at = self._point_at("double-click", *self._plots_and_rows())
        QTest.mouseDClick(self._window.windowHandle(), LEFT, NO_MODIFIER, at)

    async def _drag(self) -> None:
        handle = self._window.windowHandle()
        way = QPoint(self._random.randint(-150, 150), self._random.randint(-9, 9))
        at = self._point_at(f"drag by 3 × {way.x()} from", *self._plots_and_rows())
        QTest.mousePress(handle, LEFT, NO_MODIFIER, at)
        for _step in range(3):
            at = at + way if self._window.rect().contains(at + way) else at
            QTest.mouseMove(handle, at)
            await asyncio.sleep(0)
        QTest.mouseRelease(handle, LEFT, NO_MODIFIER, at)

    async def _turn_wheel(self) -> None:
        x, y = self._random.choice(((0, 120), (0, -120), (0, -360), (120, 0), (-120, 0)))
        times = self._random.choice(_REPEATS)
        at = QPointF(self._point_at(f"turn the wheel by {x}, {y} × {times} over", *self._plots_and_rows()))
        await self._repeat(times, lambda: QTest.wheelEvent(self._window.windowHandle(), at, QPoint(x, y)))

    async def _press_key(self) -> None:
        own_keys = _GRAPH_KEYS if self._window.panels.charts.hasFocus() else _LIST_KEYS
        if self._random.random() < 0.5:
            await self.press(self._random.choice(own_keys), times=self._random.choice(_REPEATS))
        else:
            await self.press(self._random.choice(_WINDOW_KEYS))

    def _plots_and_rows(self) -> list[QWidget]:
        plots = self._window.panels.charts.stack
        return [self._window.panels.timeline.rows.viewport(), *([plots] * 3 if plots else ())]

    async def _use_context_menu(self) -> None:
        at = self._point_at("right-click", *self._plots_and_rows())
        QTest.mouseClick(self._window.windowHandle(), RIGHT, NO_MODIFIER, at)

    async def _choose_in_popup(self) -> None:
        await asyncio.sleep(0)
        menu = QApplication.activePopupWidget()
        if isinstance(menu, QMenu) and (entries := [entry for entry in menu.actions() if entry.text()]):
            entry = self._random.choice([entries[0], *entries])
            self.note(f"choose {entry.text()}")
            menu.setActiveAction(entry)
            await self.press("Return", menu)

    async def _toggle_timeline(self) -> None:
        if self._random.random() < 0.5:
            await self.press("Ctrl+T")
        else:
            at = self._point_at("click", self._window.panels.timeline.header.enlarge)
            QTest.mouseClick(self._window.windowHandle(), LEFT, NO_MODIFIER, at)

    async def _type_filter(self) -> None:
        await self.press("Ctrl+F")
        if (field := self._window.panels.timeline.header.search).hasFocus():
            self.note(f"type {(text := self._random.choice(_FILTERS))!r}")
            QTest.keyClick(field, Qt.Key.Key_Delete)
            QTest.keyClicks(field, f"{text}\r")

    async def _resize(self) -> None:
        self.note(f"resize to {(size := self._random.choice(_SIZES))}")
        self._window.resize(*size)


def _name(widget: QWidget | None) -> str:
    text = widget.text() if isinstance(widget, QAbstractButton) else ""
    return "nothing" if widget is None else f"{type(widget).__name__}({text or widget.accessibleName()})"
