"""The open clusters: the rail at the left edge, and the menu below the name of the shown cluster."""

from collections.abc import Callable
from functools import partial
from typing import Final

from PySide6.QtCore import QPointF, QRectF, QSize, Signal
from PySide6.QtGui import QAction, QFontMetricsF, QPainter, QPaintEvent
from PySide6.QtWidgets import QAbstractButton, QMenu, QSizePolicy, QVBoxLayout, QWidget

from helios_desktop.core.cluster.state import assess
from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.model.health import Health
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.commands.actions import Action, MenuSection, needs_live_cluster
from helios_desktop.qt.commands.commands import Commands
from helios_desktop.qt.connect.connect_controller import ConnectController
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.style.icons import LEVEL_SYMBOLS, draw_symbol, line_icon
from helios_desktop.qt.style.measures import measures_for
from helios_desktop.qt.style.style_sheet import SMALL
from helios_desktop.qt.style.theme import Theme, ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.widgets.painting import draw_background, draw_focus, draw_text
from helios_desktop.qt.wording.connection_text import gateways_text

MIN_WINDOW_PX: Final = 1_440
WORST_FIRST: Final = (Health.CRITICAL, Health.DEGRADED, Health.UNKNOWN, Health.HEALTHY)
_BUTTON_PX: Final = 48
_INSET: Final = 4
_MAX_SAVED: Final = 12
"""The menu lists only this many saved clusters. The dialog lists all."""


class Rail(QWidget):
    """Shown from `MIN_WINDOW_PX` on, if more than one cluster is open."""

    chosen = Signal(object)
    """The user wants to see this `OpenCluster`."""

    def __init__(self, view: ViewContext, host: AppInterface) -> None:
        super().__init__()
        self._view = view
        self._host = host
        self.has_page = True
        """False while the window shows the page with all clusters. Then no button is selected."""
        self.buttons: dict[OpenCluster, RailButton] = {}
        self.add = RailButton(view, "plus", "Add")
        self.add.setToolTip("Connect to another cluster")
        self._column = QVBoxLayout(self)
        self._column.setContentsMargins(0, 6, 0, 8)
        self._column.setSpacing(4)
        self._column.addStretch(1)
        self._column.addWidget(self.add)
        self.setAccessibleName("Open clusters")
        self.hide()

    def refresh(self) -> None:
        """Update what has changed."""
        opened, width = self._host.opened, self.window().width()
        self.setFixedWidth(measures_for(width).rail)
        is_shown = width >= MIN_WINDOW_PX and len(opened) > 1
        self.setVisible(is_shown)
        if not is_shown:
            return
        for gone in self.buttons.keys() - set(opened):
            self.buttons.pop(gone).deleteLater()
        names = short_names([one.shown_config.name for one in opened])
        for number, (one, name) in enumerate(zip(opened, names, strict=True)):
            if one not in self.buttons:
                button = self.buttons[one] = RailButton(self._view, "question", name)
                button.clicked.connect(lambda _is_checked, chosen=one: self.chosen.emit(chosen))
                self._column.insertWidget(number, button)
            level, text = state_of(one)
            self.buttons[one].show_state(
                name, level, f"{one.shown_config.name}: {text}", is_shown=self.has_page and one is self._host.shown
            )

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the background."""
        QPainter(self).fillRect(self.rect(), self._view.theme.surface)


class RailButton(QAbstractButton):
    """A symbol above a short name."""

    def __init__(self, view: ViewContext, symbol: str, name: str) -> None:
        super().__init__()
        self._view = view
        self._symbol = symbol
        self._level: Health | None = None
        self._is_shown = False
        self.setText(name)
        self.setAccessibleName(name)
        self.setSizePolicy(QSizePolicy.Policy.Expanding, QSizePolicy.Policy.Fixed)

    def show_state(self, name: str, level: Health, tip: str, *, is_shown: bool) -> None:
        """Set name, health and tooltip. `is_shown` marks the cluster in the window."""
        if (name, level, tip, is_shown) != (self.text(), self._level, self.accessibleName(), self._is_shown):
            self._symbol, self._level, self._is_shown = LEVEL_SYMBOLS[level], level, is_shown
            self.setText(name)
            self.setToolTip(plain_tip(tip))
            self.setAccessibleName(tip)
            self.update()

    def sizeHint(self) -> QSize:
        """Return the size for a symbol and one line of text."""
        return QSize(measures_for(0).rail, _BUTTON_PX)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw symbol and name, on the window's background if this cluster is shown."""
        painter, theme = QPainter(self), self._view.theme
        if self._is_shown or self.underMouse():
            room = QRectF(self.rect()).adjusted(_INSET, 0, -_INSET, 0)
            draw_background(painter, room, theme.background if self._is_shown else theme.dialog_button)
        symbols = {Health.DEGRADED: theme.warning, Health.CRITICAL: theme.critical}
        colour = theme.text_secondary if self._level is None else symbols.get(self._level, theme.text_secondary)
        draw_symbol(painter, self._symbol, QPointF(self.width() / 2, 15), colour)
        room_px = self.width() - 2 * _INSET - 2
        width = min(QFontMetricsF(ui_font(SMALL)).horizontalAdvance(self.text()), room_px)
        ink = theme.text if self._is_shown else theme.text_secondary
        draw_text(painter, QPointF((self.width() - width) / 2, 34), self.text(), ink, SMALL, width=room_px)
        draw_focus(painter, self, theme)


def state_of(opened: OpenCluster) -> tuple[Health, str]:
    """Return the health of an open cluster, and its headline."""
    source = opened.monitor
    if source is None:
        return Health.UNKNOWN, opened.message or ("Starting…" if opened.is_running_past else "Connecting…")
    health = assess(source.state, source.now_ns())
    return health.level, opened.names.shorten(health.headline)


def short_names(names: list[str]) -> list[str]:
    """Remove the common prefix up to the last hyphen: `shop-prod` and `shop-etcd` become `prod` and `etcd`."""
    if len(names) < 2:
        return names
    heads = {name.rpartition("-")[0] for name in names}
    tails = [name.rpartition("-")[2] for name in names]
    is_enough = len(heads) == 1 and "" not in heads and all(tails) and len(set(tails)) == len(tails)
    return tails if is_enough else names


class ClusterMenu:
    """The menu and actions that switch clusters. `show` shows one cluster, and `show_all` the page with all."""

    def __init__(
        self,
        host: AppInterface,
        connect_controller: ConnectController,
        tasks: Tasks,
        *,
        show: Callable[[OpenCluster], None],
        show_all: Callable[[], None],
    ) -> None:
        self._host = host
        self._connect_controller = connect_controller
        self._tasks = tasks
        self._show = show
        self._show_all = show_all
        self.saved: tuple[SavedCluster, ...] = ()

    def create_actions(self) -> tuple[Action, ...]:
        """Return the actions for all clusters, and for the shown one."""
        return (
            Action(
                "clusters.all",
                "&All clusters",
                self._show_all,
                MenuSection.CLUSTERS,
                "Ctrl+Shift+A",
                "Show the state of all open clusters, the worst first",
                synonyms="overview fleet dashboard",
            ),
            Action(
                "cluster.close", "C&lose the cluster", self.close_shown, MenuSection.CLUSTER, needs=needs_live_cluster
            ),
        )

    def menu(self, parent: QWidget, commands: Commands, more: list[QAction], theme: Theme) -> QMenu:
        """Return a menu of all clusters, with the other menus at its end. It is deleted when it closes."""
        menu = QMenu(parent)
        menu.setToolTipsVisible(True)
        menu.aboutToHide.connect(menu.deleteLater)
        colours = {Health.DEGRADED: theme.warning, Health.CRITICAL: theme.critical}
        for opened in self._host.opened:
            level, headline = state_of(opened)
            text = f"{opened.shown_config.name}\t{headline}".replace("&", "&&")
            icon = line_icon(LEVEL_SYMBOLS[level], colours.get(level, theme.text_secondary))
            action = menu.addAction(icon, text, partial(self._show, opened))
            if opened is self._host.shown:
                font = action.font()
                font.setBold(True)
                action.setFont(font)
        menu.addAction(commands["clusters.all"])
        menu.addSeparator()
        known = {opened.config.saved_id for opened in self._host.opened}
        for saved_cluster in [saved_cluster for saved_cluster in self.saved if saved_cluster.id not in known][
            :_MAX_SAVED
        ]:
            text = f"{saved_cluster.name}\t{gateways_text(saved_cluster)}".replace("&", "&&")
            menu.addAction(text, partial(self._connect_controller.open_saved, saved_cluster))
        menu.addSeparator()
        menu.addActions([commands[name] for name in ("cluster.connect", "cluster.demo", "recording.open")])
        menu.addSeparator()
        listed = set(menu.actions())
        for other in more:
            submenu = other.menu()
            if isinstance(submenu, QMenu) and listed.intersection(submenu.actions()):
                # The saved clusters, which are its only submenu, are listed above as well.
                rest = menu.addMenu(submenu.title())
                rest.setToolTipsVisible(True)
                rest.addActions([one for one in submenu.actions() if one not in listed and one.menu() is None])
            else:
                menu.addAction(other)
        return menu

    def close_shown(self) -> None:
        """Stop watching the shown cluster."""
        if self._host.shown is not None:
            self._tasks.start(self._host.close(self._host.shown))
