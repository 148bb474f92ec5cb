"""Simulated mouse and keyboard input for GUI tests.

Events are sent to the top-level window at the control's position, so Qt routes them like real input. Hidden, covered or
disabled controls do not receive them.
"""

from pathlib import Path

from PySide6.QtCore import QEvent, QModelIndex, QPoint, QPointF, Qt
from PySide6.QtGui import QAction, QKeySequence, QTextCursor, QWheelEvent
from PySide6.QtTest import QTest
from PySide6.QtWidgets import (
    QAbstractItemView,
    QApplication,
    QCheckBox,
    QFileDialog,
    QLineEdit,
    QMainWindow,
    QMenu,
    QMenuBar,
    QMessageBox,
    QRadioButton,
    QScrollArea,
    QTextBrowser,
    QWidget,
)

from tests.support.waiting import until

LEFT = Qt.MouseButton.LeftButton
RIGHT = Qt.MouseButton.RightButton
NO_MODIFIER = Qt.KeyboardModifier.NoModifier
_INDICATOR_X = 8
_MENU_MOTIONS = 8
"""Number of mouse moves to send to a new menu, which ignores clicks until the cursor has moved."""


def _finish_layout(widget: QWidget) -> None:
    """Apply pending layouts, which may move or uncover the widget. Each round reaches one more of its ancestors."""
    QApplication.sendPostedEvents()
    parent = widget.parentWidget()
    while parent is not None:
        QApplication.sendPostedEvents(None, QEvent.Type.LayoutRequest)
        parent = parent.parentWidget()


def _place(widget: QWidget, at: QPoint | None) -> QPoint:
    """Map `at` (by default, the widget's centre) to window coordinates. Fail if the widget is hidden or covered."""
    _finish_layout(widget)
    if at is None:
        at = widget.rect().center()
        if isinstance(widget, QCheckBox | QRadioButton):
            at.setX(_INDICATOR_X)
    window = widget.window()
    place = widget.mapTo(window, at)
    top_widget = window.childAt(place) or window
    assert widget.isVisible(), f"{widget} is hidden"
    assert top_widget is widget or widget.isAncestorOf(top_widget), f"{widget} is covered by {top_widget}"
    return place


def click(
    widget: QWidget,
    at: QPoint | None = None,
    button: Qt.MouseButton = LEFT,
    modifier: Qt.KeyboardModifier = NO_MODIFIER,
) -> None:
    """Click a widget at position `at`, or at its centre by default."""
    place = _place(widget, at)
    QTest.mouseClick(widget.window().windowHandle(), button, modifier, place)


def point(widget: QWidget, at: QPoint | None = None) -> None:
    """Move the cursor over a widget."""
    place = _place(widget, at)
    QTest.mouseMove(widget.window().windowHandle(), place)
    QApplication.sendPostedEvents()


def leave(widget: QWidget) -> None:
    """Move the cursor out of the widget's window."""
    QApplication.sendEvent(widget.window().windowHandle(), QEvent(QEvent.Type.Leave))


def double_click(widget: QWidget, at: QPoint | None = None) -> None:
    place = _place(widget, at)
    QTest.mouseDClick(widget.window().windowHandle(), LEFT, NO_MODIFIER, place)


def turn_wheel(widget: QWidget, notches: int, at: QPoint | None = None, *, is_last: bool = True) -> None:
    """Scroll the mouse wheel over a widget. Positive `notches` scroll up. `is_last` ends a burst of events."""
    place = QPointF(widget.rect().center() if at is None else at)
    turn = QPoint(0, 120 * notches)
    defaults = Qt.MouseButton.NoButton, NO_MODIFIER, Qt.ScrollPhase.NoScrollPhase
    QApplication.sendEvent(widget, QWheelEvent(place, widget.mapToGlobal(place), QPoint(), turn, *defaults, False))
    if is_last:
        QApplication.sendPostedEvents()


def click_row(view: QAbstractItemView, index: QModelIndex, button: Qt.MouseButton = LEFT) -> None:
    """Scroll to a row and click its centre."""
    view.scrollTo(index)
    click(view.viewport(), (view.visualRect(index) & view.viewport().rect()).center(), button)


def links(text: QTextBrowser) -> dict[str, int]:
    """Map each link target to the position of the link's first character."""
    positions: dict[str, int] = {}
    block = text.document().begin()
    while block.isValid():
        for part in block.textFormats():
            if link := part.format.anchorHref():
                positions.setdefault(link, block.position() + part.start)
        block = block.next()
    return positions


def click_link(text: QTextBrowser, target: str) -> None:
    """Scroll to the first link whose URL starts with `target`, and click it."""
    _finish_layout(text)
    cursor = QTextCursor(text.document())
    cursor.setPosition(next(at for link, at in links(text).items() if link.startswith(target)))
    if not text.viewport().rect().contains(text.cursorRect(cursor)):
        text.verticalScrollBar().setValue(text.verticalScrollBar().value() + text.cursorRect(cursor).top())
    click(text.viewport(), text.cursorRect(cursor).center() + QPoint(3, 0))


def choose(menu: QMainWindow | QMenu | QMenuBar, *titles: str) -> None:
    """Click through an open menu or a window's menu bar, matching `titles` to items by prefix."""
    current: QMenu | QMenuBar = menu.menuBar() if isinstance(menu, QMainWindow) else menu
    for title in titles:
        entries: list[QAction] = [
            entry for entry in current.actions() if entry.text().replace("&", "").startswith(title)
        ]
        assert entries, f"no entry {title!r} among {[entry.text() for entry in current.actions()]}"
        # The click can delete the menu. With PySide6 6.10, so does `QAction.menu`, once the action is released.
        submenu = QMenu.menuInAction(entries[0])
        click(current, current.actionGeometry(entries[0]).center())
        if isinstance(submenu, QMenu):
            current = submenu


def choose_action(action: QAction) -> None:
    """Trigger an action by clicking through the menu bar, or from the command palette if it has no menu item."""
    owners = action.associatedObjects()
    holder = next((owner for owner in owners if isinstance(owner, QMenu | QMenuBar)), None)
    if holder is None:
        (window,) = (owner for owner in owners if isinstance(owner, QMainWindow))
        search(window, action.text())
        return
    if isinstance(holder, QMenu):
        choose_action(holder.menuAction())
    click(holder, holder.actionGeometry(action).center())


def search(window: QWidget, query: str) -> None:
    """Run the command palette's first match for `query`."""
    press(window, "Ctrl+K")
    field = QApplication.focusWidget()
    assert isinstance(field, QLineEdit)
    QTest.keyClicks(field, query.removesuffix("…"))
    press(window, "Return")


def press(widget: QWidget, keys: str) -> None:
    """Press keys such as `Ctrl+W` or `Esc` in the widget's window. Shortcuts take priority over the focused widget."""
    window = widget.window()
    if not window.isActiveWindow() and QApplication.activePopupWidget() is None:
        window.activateWindow()
        assert QTest.qWaitForWindowActive(window, 60_000)
    QTest.keySequence(window.windowHandle(), QKeySequence(keys))


def fill(field: QWidget, text: str) -> None:
    """Click into a field, and replace its text by typing."""
    click(field)
    press(field, "Ctrl+A, Del")
    QTest.keyClicks(field, text)


def choose_in(menu: QMenu, *titles: str) -> None:
    """Pop up a standalone menu and click through it."""
    menu.popup(QPoint())
    for y in range(_MENU_MOTIONS):
        point(menu, QPoint(_INDICATOR_X, y))
    choose(menu, *titles)


def scroll_and_click(widget: QWidget) -> None:
    """Scroll until a widget is in view, and click it."""
    QApplication.sendPostedEvents()
    for area in widget.window().findChildren(QScrollArea):
        if area.isAncestorOf(widget):
            area.ensureWidgetVisible(widget)
    click(widget)


def pick_file(dialog: QFileDialog, path: Path) -> None:
    """Type a path into a file dialog, and confirm it."""
    field = dialog.findChild(QLineEdit, "fileNameEdit")
    assert field is not None
    fill(field, str(path))
    if (suggestions := QApplication.activePopupWidget()) is not None:
        suggestions.hide()
    QTest.keyClick(field, Qt.Key.Key_Return)


def answer(parent: QWidget, text: str) -> None:
    """Click the button labelled `text` in the parent's open message box."""
    (box,) = (child for child in parent.findChildren(QMessageBox) if child.isVisible())
    click(next(button for button in box.buttons() if button.text().replace("&", "") == text))


async def wait_for_child[W: QWidget](parent: QWidget, kind: type[W]) -> W:
    """Wait for a visible child of type `kind`, such as a dialog, and return it."""
    await until(lambda: any(child.isVisible() for child in parent.findChildren(kind)))
    return next(child for child in parent.findChildren(kind) if child.isVisible())
