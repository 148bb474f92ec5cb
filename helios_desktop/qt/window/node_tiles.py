"""The nodes of the cluster: those with a problem first, in a filled box; the others are only text."""

from typing import Final, NamedTuple

from PySide6.QtCore import QPointF, QRectF, Qt
from PySide6.QtGui import QColor, QFont, QFontMetricsF, QPainter, QPaintEvent, QResizeEvent
from PySide6.QtWidgets import QAbstractButton, QWidget

from helios_desktop.core.cluster.health import ClusterHealth, Health, MemberHealth, Reachability
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.formatting import TimeStyle, age_text, count_text, latency_text, time_text
from helios_desktop.core.model.report import Role
from helios_desktop.core.model.timestamps import NS
from helios_desktop.qt.style.icons import ROLE_SYMBOLS, draw_symbol
from helios_desktop.qt.style.measures import MARGIN, OUTDENT, measures_for
from helios_desktop.qt.style.theme import role_word, ui_font
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.labels import plain_tip
from helios_desktop.qt.widgets.painting import draw_background, draw_focus

_GAP: Final = 8
_MIN_WIDTH_PX: Final = 150
_MAX_TWO_LINE_TILES: Final = 4
"""With more nodes than this, tiles have no second line."""
_DAY_NS: Final = 86_400 * NS


class Tile(NamedTuple):
    """The contents of a node's tile.

    state:    its role, or what is wrong with it; detail: the most important values
    has_problem: it takes part in the cluster, but needs attention
    is_past:  all reports are stale, and the role is the last one reported
    """

    node: str
    symbol: str
    state: str
    detail: str
    is_lost: bool = False
    is_past: bool = False
    role: Role = Role.UNKNOWN
    has_problem: bool = False

    @property
    def text(self) -> str:
        """The whole tile in one line."""
        return ", ".join(part for part in (f"{self.node}: {self.state}", self.detail) if part)


class NodeTiles(QWidget):
    """A row of nodes. A click opens one, another click on it closes it."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self.tiles: dict[str, NodeTile] = {}
        self.setAccessibleName("Nodes")
        view.source_changed.connect(self.refresh)
        view.appearance_changed.connect(self.refresh)
        view.paused.connect(self.refresh)
        view.node_changed.connect(self.refresh)

    def refresh(self) -> None:
        """Update what has changed."""
        view = self._view
        tiles = tiles_of(view.state, view.health, view.now_ns, view.times)
        if list(self.tiles) != [tile.node for tile in tiles]:
            before = self.tiles
            self.tiles = {
                tile.node: before[tile.node] if tile.node in before else NodeTile(self, view) for tile in tiles
            }
            for node in before.keys() - self.tiles.keys():
                before[node].hide()
                before[node].deleteLater()
            self._place()
        for tile in tiles:
            self.tiles[tile.node].show_tile(tile)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Share the width between the nodes."""
        super().resizeEvent(event)
        self._place()

    def _place(self) -> None:
        measures, count = measures_for(self.window().width()), max(1, len(self.tiles))
        room = self.width() - 2 * (MARGIN - OUTDENT) + _GAP
        columns = max(1, min(count, room // (_MIN_WIDTH_PX + _GAP)))
        rows = -(-count // columns)
        columns = -(-count // rows)
        height = measures.node if count <= _MAX_TWO_LINE_TILES else measures.node_line
        for number, tile in enumerate(self.tiles.values()):
            row, column = divmod(number, columns)
            left = MARGIN - OUTDENT + column * room // columns
            right = MARGIN - OUTDENT + (column + 1) * room // columns - _GAP
            tile.setGeometry(left, row * (height + _GAP), right - left, height)
            tile.show()
        self.setFixedHeight(rows * (height + _GAP) - _GAP)


class NodeTile(QAbstractButton):
    """A button that shows `tile`."""

    def __init__(self, parent: NodeTiles, view: ViewContext) -> None:
        super().__init__(parent)
        self._view = view
        self.tile = Tile("", "question", "", "")
        self._drawn: tuple[object, ...] = ()
        self.setCursor(Qt.CursorShape.PointingHandCursor)
        self.setAttribute(Qt.WidgetAttribute.WA_Hover)
        self.clicked.connect(self._open)

    def show_tile(self, tile: Tile) -> None:
        """Show this tile. It is repainted only if something has changed."""
        view = self._view
        drawn = (tile, view.theme.name, view.health.level, view.node == tile.node)
        if drawn != self._drawn:
            self.tile, self._drawn = tile, drawn
            self.setAccessibleName(tile.text)
            self.setToolTip(plain_tip(tile.text))
            self.update()

    def _open(self) -> None:
        self._view.open_node(None if self._view.node == self.tile.node else self.tile.node)

    def paintEvent(self, _event: QPaintEvent) -> None:
        """Draw the box if the node has a problem, its symbol, its name and its state."""
        painter = QPainter(self)
        painter.setRenderHint(QPainter.RenderHint.Antialiasing)
        view, tile, measures = self._view, self.tile, measures_for(self.window().width())
        theme, is_critical = view.theme, view.health.level is Health.CRITICAL
        name, state, detail = theme.text, theme.text_secondary, theme.text_secondary
        symbol_colour = theme.role_colour(tile.role)
        background: QColor | None = None
        if tile.is_lost:
            background = theme.critical_fill_quiet if is_critical else theme.critical_fill
            name = symbol_colour = theme.on_critical
            state = detail = theme.on_critical_secondary
        elif tile.has_problem:
            background, state, detail = theme.warning_band, theme.warning_band_secondary, theme.text
        elif tile.is_past:
            name = state = detail = symbol_colour = theme.text_tertiary
        elif self.underMouse():
            background = theme.surface
        if background is not None:
            draw_background(painter, QRectF(self.rect()), background, 8)
        has_detail = self.height() >= measures.node
        middle = self.height() * (25 / 74 if has_detail else 0.5)
        draw_symbol(painter, tile.symbol, QPointF(OUTDENT + 8, middle), symbol_colour)
        left, right = float(OUTDENT + MARGIN), self.width() - 8.0
        bold = ui_font(measures.title, QFont.Weight.DemiBold)
        painter.setFont(bold)
        painter.setPen(name)
        metrics = QFontMetricsF(bold)
        shown = metrics.elidedText(tile.node, Qt.TextElideMode.ElideMiddle, right - left)
        line = QRectF(left, middle - measures.title, right - left, 2 * measures.title)
        painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, shown)
        line.setLeft(left + metrics.horizontalAdvance(shown) + 8)
        painter.setFont(ui_font(measures.title))
        painter.setPen(state)
        has_room = QFontMetricsF(painter.font()).horizontalAdvance(tile.state) <= line.width()
        if has_room:
            painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, tile.state)
        if has_detail:
            font = ui_font(measures.body)
            painter.setFont(font)
            painter.setPen(detail)
            line = QRectF(left, self.height() * 51 / 74 - measures.body, right - left, 2 * measures.body)
            words = tile.detail if has_room else _joined(tile.state, tile.detail)
            text = QFontMetricsF(font).elidedText(words, Qt.TextElideMode.ElideRight, line.width())
            painter.drawText(line, Qt.AlignmentFlag.AlignVCenter, text)
        if view.node == tile.node:
            painter.fillRect(QRectF(OUTDENT, self.height() - 3, self.width() - 2 * OUTDENT, 3), name)
        draw_focus(painter, self, theme, 8)


_ORDER: Final = (Role.LEADER, Role.CANDIDATE, Role.FOLLOWER, Role.UNKNOWN, Role.LEARNER)


def tiles_of(state: ClusterState, health: ClusterHealth, now_ns: int, times: TimeStyle) -> list[Tile]:
    """Return a tile per member: first those with a problem, then the leader, then the others."""
    members = [health.members.get(name) or MemberHealth(name) for name in state.nodes]
    members.sort(key=lambda one: (_ORDER.index(_last_role(one, state)), one.id))
    tiles = [_with_finding(_tile(one, state, health, now_ns, times), one, health) for one in members]
    return sorted(tiles, key=lambda tile: (not tile.is_lost, tile.node if tile.is_lost else "", not tile.has_problem))


def _last_role(member: MemberHealth, state: ClusterState) -> Role:
    """Return the current role, or the last one that was known if nothing is known about the member now."""
    if member.role is not Role.UNKNOWN or member.reachability is not Reachability.UNKNOWN:
        return member.role
    roles = (span.role for span in reversed(state.role_spans.get(member.id, ())))
    return next((role for role in roles if role is not Role.UNKNOWN), None) or Role.UNKNOWN


def _with_finding(tile: Tile, member: MemberHealth, health: ClusterHealth) -> Tile:
    """Return the tile with what is wrong with a member that is not lost, in place of its values."""
    if member.is_lost or not member.label:
        return tile
    found = next((one for one in health.findings if member.id in one.nodes and one.label == member.label), None)
    has_problem = found is None or found.level is not Health.HEALTHY
    return tile._replace(detail=_joined(member.label, found.detail if found else ""), has_problem=has_problem)


def _tile(member: MemberHealth, state: ClusterState, health: ClusterHealth, now_ns: int, times: TimeStyle) -> Tile:
    node, role = state.nodes[member.id], _last_role(member, state)
    if member.is_lost:
        word = member.reachability.value.capitalize()
        cause = "" if member.label == word else member.label[:1].lower() + member.label[1:]
        since = f"{cause} {_since_text(member.since_ns, now_ns, times)}".strip()
        behind = f"{count_text(node.lag)} {'entry' if node.lag == 1 else 'entries'} behind" if node.lag else ""
        return Tile(node.id, "cross", word, _joined(since, behind), is_lost=True)
    if member.role is Role.UNKNOWN and member.reachability is Reachability.UNKNOWN:
        ago = "" if node.reported_ns is None else f"{age_text(now_ns - node.reported_ns)} ago"
        was = "Unknown" if role is Role.UNKNOWN else f"was {role.value}"
        symbol = {Role.LEADER: "star_outline", Role.FOLLOWER: "dot_outline"}.get(role, "question")
        return Tile(node.id, symbol, was, _joined(_term(node.term), ago), is_past=True, role=role)
    if role is Role.LEADER:
        detail = _joined(_term(health.term), _since_text(health.leader_since_ns, now_ns, times))
    elif role is Role.CANDIDATE:
        detail = _term(node.term)
    else:
        lag = "" if node.lag is None else f"lag {count_text(node.lag)}"
        latency = None if node.latency is None else node.latency.p50_value_ms or node.latency.avg_value_ms
        delay = "" if latency is None else latency_text(latency)
        detail = _joined(lag, delay) or ("" if node.is_stale else _term(node.term))
    return Tile(node.id, ROLE_SYMBOLS[role], role_word(role), detail, role=role)


def _joined(*parts: str) -> str:
    return "  ·  ".join(part for part in parts if part)


def _term(term: int | None) -> str:
    return "" if term is None else f"term {count_text(term)}"


def _since_text(at_ns: int | None, now_ns: int, times: TimeStyle) -> str:
    if at_ns is None:
        return ""
    if now_ns - at_ns >= _DAY_NS or times is TimeStyle.RELATIVE:
        return f"for {age_text(now_ns - at_ns)}"
    return f"since {time_text(at_ns, times)}"
