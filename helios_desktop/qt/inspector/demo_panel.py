"""Side panel page for injecting faults into the demo cluster."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final, Literal, NamedTuple

from PySide6.QtCore import Qt
from PySide6.QtWidgets import QFrame, QGridLayout, QPushButton, QWidget

from helios_desktop.core.cluster.ingest.connection_stats import is_reported_down
from helios_desktop.core.cluster.observer_state import observers_by_node
from helios_desktop.core.config.cluster_config import DemoAccess, DemoError
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.text.formatting import latency_text
from helios_desktop.demo.injection import NETWORK_FAULTS, Command, inject
from helios_desktop.qt.commands.palette_entries import PaletteEntry
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_desktop.qt.style.dimensions import MARGIN
from helios_desktop.qt.style.style_sheet import GAP
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.clipboard import copy_to_clipboard
from helios_desktop.qt.widgets.labels import make_label, make_note, show_kind, show_text
from helios_desktop.qt.widgets.layouts import scroll_area, vbox
from helios_system.tasks import Tasks

STOP_LEADER: Final = "Stop the leader"
SLOW_MS: Final = 200
_SPEEDS: Final = (1, 5, 10, 50)
_COLUMNS: Final = 6
"""Number of grid columns. Six allows one, two or three equal-width buttons per row."""
_MAX_NAMED_NODES: Final = 4
"""Maximum node count for which the node selector shows full names.

Larger clusters show only node numbers, because a second row would shift the buttons below.
"""

_HEAL: Final[Command] = {"fault": "heal"}


class NodeFault(NamedTuple):
    """A fault that can be injected into a demo node.

    Attributes:
        id: The identifier of the fault and its button.
        name: The button text.
        undo: The button text while the fault is active. `{node}` is the node's name.
        tip: The button's tooltip.
        begin: The command that injects the fault, without the node argument.
        end: The command that clears the fault, without the node argument. None if the fault can only be cleared by
            resetting all network faults.
        key: The name of the node argument: "node", or "nodes" if the command takes a list.
    """

    id: str
    name: str
    undo: str
    tip: str
    begin: Command
    end: Command | None
    key: str = "node"

    def command(self, node: str) -> Command:
        """Build the demo command that injects this fault into `node`."""
        return {**self.begin, self.key: [node] if self.key == "nodes" else node}

    def matches(self, active: Command, node: str) -> bool:
        """Return whether an active fault is of this kind and affects `node`."""
        is_same_direction = active.get("one_way", False) == self.begin.get("one_way", False)
        if active["fault"] != self.begin["fault"] or not is_same_direction:
            return False
        return node in active["nodes"] if self.key == "nodes" else node == active["node"]


class DemoPanel(QWidget):
    """Side panel page that injects faults into the embedded demo gateway.

    The buttons show the simulator's state, which includes random faults and those that other clients injected.

    Args:
        view: Provides the cluster state and access to the demo.
        tasks: Task group for gateway requests.

    Attributes:
        title: The side panel heading.
    """

    def __init__(self, view: ViewContext, tasks: Tasks) -> None:
        super().__init__()
        self._view = view
        self._tasks = tasks
        view.source_changed.connect(self._follow_source)
        self._node = ""

        self.title = "Faults"
        self.nodes: dict[str, QPushButton] = {}
        self.buttons: dict[str, FaultButton] = {}
        """Buttons keyed by fault ID or command name."""
        self.error = make_note(kind="problem")
        self.address = make_note(kind="")
        self._node_heading = make_label(kind="heading")
        self._choice = QFrame()
        self._choice.setProperty("kind", "well")
        self._node_grid = QGridLayout(self._choice)
        self._grid = QGridLayout()

        self.leader = ToolButton(STOP_LEADER, "stop", kind="primary")
        """Header button that stops the leader or restarts a stopped node."""
        self.leader.clicked.connect(self._stop_or_start)
        self._build()

    def _follow_source(self) -> None:
        if (demo := self._view.demo) is None:
            return
        show_text(self.address, demo.url)
        show_text(self.error, "")
        self.refresh()
        self.refresh_leader()

    def refresh(self) -> None:
        """Update the list of nodes and the state of each fault."""
        state = self._view.latest
        if list(state.nodes) != list(self.nodes):
            self._show_nodes(list(state.nodes))
        for node, button in self.nodes.items():
            name = node if len(self.nodes) <= _MAX_NAMED_NODES else node.removeprefix("node")
            button.setText(name)
            button.setChecked(node == self._node)

        for fault in FAULTS:
            is_active = self._is_active(fault, self._node)
            text = fault.undo.format(node=self._node) if is_active else fault.name
            self.buttons[fault.id].show_state(text, is_active=is_active)
        self.buttons["speed"].show_state(f"Speed: {self._speed():g}×")
        show_text(self._node_heading, f"Actions for {self._node}")
        self.error.setVisible(bool(self.error.text()))

    def refresh_leader(self) -> None:
        """Update the button that stops the leader. While a node is stopped, it offers to restart that node instead."""
        stopped_node = self._stopped_node()
        if stopped_node is None:
            self.leader.show_parts(STOP_LEADER, "stop")
            self.leader.setEnabled(self._view.latest.health.leader is not None)
        else:
            self.leader.show_parts(f"Restart {stopped_node}", "play")
            self.leader.setEnabled(True)

    def palette_entries(self) -> Iterator[PaletteEntry]:
        """Yield command palette entries for node and cluster-wide faults, if the current cluster is the demo."""
        if self._view.demo is None:
            return

        entry = partial(PaletteEntry, group="Faults", synonyms="demo chaos inject", symbol="stop")
        self.refresh_leader()
        if self.leader.isEnabled():
            yield entry("fault.leader", self.leader.text(), run=self._stop_or_start)

        for node in self._view.latest.nodes:
            for fault in FAULTS:
                run = partial(self._toggle, fault, node)
                is_on = self._is_active(fault, node)
                yield entry(f"fault.{fault.id}.{node}", f"{fault.name}: {node}", run=run, is_on=is_on)
            for key in ("transfer", "snapshot", "remove"):
                run = partial(self._send, [{"fault": key, "node": node}])
                yield entry(f"fault.{key}.{node}", f"{self.buttons[key].text()}: {node}", run=run)

        for key in ("heal", "add"):
            yield entry(f"fault.{key}", self.buttons[key].text(), run=self.buttons[key].click)

    def _active_faults(self) -> Sequence[Command]:
        return () if self._view.demo is None else self._view.demo.active_faults()

    def _is_active(self, fault: NodeFault, node: str) -> bool:
        return any(fault.matches(active, node) for active in self._active_faults())

    def _speed(self) -> float:
        return next((active["factor"] for active in self._active_faults() if active["fault"] == "speed"), 1)

    def _stopped_node(self) -> str | None:
        state = self._view.latest
        observers = observers_by_node(state.observers.values())
        return next((node for node in state.nodes if node in observers and is_reported_down(observers[node])), None)

    def _show_nodes(self, nodes: Sequence[str]) -> None:
        for button in self.nodes.values():
            button.hide()
            button.deleteLater()

        self.nodes = {}
        for number, node in enumerate(nodes):
            button = QPushButton()
            button.setCheckable(True)
            button.setAutoExclusive(True)
            button.setProperty("kind", "segment")
            button.setFocusPolicy(Qt.FocusPolicy.TabFocus)
            button.clicked.connect(lambda _is_checked, node=node: self._choose(node))
            self._node_grid.addWidget(button, 0, number)
            self.nodes[node] = button

        if self._node not in self.nodes:
            self._node = nodes[0] if nodes else ""

    def _choose(self, node: str) -> None:
        self._node = node
        self.refresh()

    # Commands

    def _stop_or_start(self) -> None:
        stopped = self._stopped_node()
        leader = self._view.latest.health.leader
        if stopped is not None:
            self._send([{"fault": "start", "node": stopped}])
        elif leader is not None:
            self._send([{"fault": "stop", "node": leader}])

    def _toggle(self, fault: NodeFault, node: str = "") -> None:
        """Toggle a fault on `node`, which defaults to the selected node."""
        node = node or self._node
        if not self._is_active(fault, node):
            self._send([fault.command(node)])
        elif fault.end is not None:
            self._send([{**fault.end, fault.key: node}])
        else:
            # A partition cannot be healed on its own, so re-inject the other network faults afterwards.
            network_faults = [active for active in self._active_faults() if active["fault"] in NETWORK_FAULTS]
            self._send([_HEAL, *(active for active in network_faults if not fault.matches(active, node))])

    def _heal_all(self) -> None:
        commands = [_HEAL]
        for active in self._active_faults():
            match active["fault"]:
                case "stop":
                    commands.append({"fault": "start", "node": active["node"]})
                case "freeze":
                    commands.append({"fault": "thaw", "node": active["node"]})
                case "slow_disk":
                    commands.append({**active, "delay_ms": 0})
                case "pause":
                    commands.append({"fault": "resume"})
        self._send(commands)

    def _change_speed(self) -> None:
        speed = next((speed for speed in _SPEEDS if speed > self._speed()), _SPEEDS[0])
        self._send([{"fault": "speed", "factor": speed}])

    def _send_to_node(self, fault: str) -> None:
        self._send([{"fault": fault, "node": self._node}])

    def _send(self, commands: Sequence[Command]) -> None:
        if self._view.demo is not None and self._view.live is not None:
            self._tasks.start(self._send_all(self._view.demo, self._view.live, commands))

    async def _send_all(self, demo: DemoAccess, monitor: Monitor, commands: Sequence[Command]) -> None:
        message = ""
        try:
            await inject(demo, monitor, commands)
        except DemoError as error:
            message = str(error)

        if demo is self._view.demo:
            show_text(self.error, message)
            self.refresh()
            self._view.notes_changed.emit()

    def _copy(self, what: str) -> None:
        if self._view.demo is not None:
            copy_to_clipboard(getattr(self._view.demo, what))

    # Layout

    def _build(self) -> None:
        body = QWidget()
        body.setLayout(vbox(self._choice, self._grid, None, gap=12, margins=(MARGIN, 4, MARGIN, 12)))
        self._node_grid.setContentsMargins(1, 1, 1, 1)
        self._node_grid.setSpacing(0)
        self._grid.setSpacing(GAP)

        for fault in FAULTS:
            self._add(fault.id, fault.name, partial(self._toggle, fault), fault.tip)

        self._add_heading(self._node_heading)
        self._add("transfer", "Transfer leadership here", partial(self._send_to_node, "transfer"))
        self._add("snapshot", "Snapshot", partial(self._send_to_node, "snapshot"), "Take a snapshot now", half="left")
        self._add(
            "remove", "Remove", partial(self._send_to_node, "remove"), "Remove this node from the cluster", half="right"
        )

        self._add_heading(make_label("Cluster", kind="heading"))
        self._add("heal", "Heal all", self._heal_all, "Clear all faults and restart stopped nodes", half="left")
        self._add("add", "Add node", partial(self._send, [{"fault": "add"}]), half="right")
        self._add("speed", "", self._change_speed, "Speed of the simulated cluster's clock")

        self._add_heading(make_note("Demo gateway address:"))
        self._grid.addWidget(self.address, self._grid.rowCount(), 0, 1, _COLUMNS)
        self._add("address", "Copy address", partial(self._copy, "url"), half="left")
        self._add(
            "password", "Copy password", partial(self._copy, "password"), "Password for the admin user", half="right"
        )

        buttons = scroll_area(body)
        # Place the error below the buttons so that they do not shift when it appears.
        self.error.setContentsMargins(MARGIN, 8, MARGIN, 12)
        self.setLayout(vbox(buttons, self.error, gap=6, grows=buttons))

    def _add_heading(self, heading: QWidget) -> None:
        row = self._grid.rowCount()
        self._grid.setRowMinimumHeight(row, 10)
        self._grid.addWidget(heading, row + 1, 0, 1, _COLUMNS)

    def _add(
        self,
        key: str,
        text: str,
        run: Callable[[], None],
        tip: str = "",
        *,
        half: Literal["left", "right"] | None = None,
    ) -> None:
        """Add a button to the bottom of the grid.

        Args:
            key: The button's key in `buttons`.
            text: The button text.
            run: Called when the button is clicked.
            tip: The tooltip.
            half: "left" starts a new row and fills its left half. "right" fills the right half of the last row. None
                adds a full-width row.
        """
        button = FaultButton(run)
        button.show_state(text)
        button.setToolTip(tip)
        self.buttons[key] = button

        new_row = self._grid.rowCount()
        middle = _COLUMNS // 2
        if half == "left":
            self._grid.addWidget(button, new_row, 0, 1, middle)
        elif half == "right":
            self._grid.addWidget(button, new_row - 1, middle, 1, middle)
        else:
            self._grid.addWidget(button, new_row, 0, 1, _COLUMNS)


class FaultButton(QPushButton):
    """Button for a demo fault. Clicking only calls `run`; use `show_state` to mark the fault as active."""

    def __init__(self, run: Callable[[], None]) -> None:
        super().__init__()
        # Do not take focus on click, so that pressing Space later does not repeat the fault.
        self.setFocusPolicy(Qt.FocusPolicy.TabFocus)
        self.clicked.connect(lambda _is_checked: run())

    def show_state(self, text: str, *, is_active: bool = False) -> None:
        """Update the button's text, and highlight it while its fault is active."""
        self.setText(text)
        self.setAccessibleName(text)
        show_kind(self, "on" if is_active else "")


FAULTS: Final = (
    NodeFault(
        id="stop",
        name="Stop",
        undo="Restart {node}",
        tip="Stop the process and keep its data.",
        begin={"fault": "stop"},
        end={"fault": "start"},
    ),
    NodeFault(
        id="partition",
        name="Partition",
        undo="Reconnect",
        tip="Block all traffic between this node and the others",
        begin={"fault": "partition"},
        end=None,
        key="nodes",
    ),
    NodeFault(
        id="outbound",
        name="Block outbound",
        undo="Unblock outbound",
        tip="Drop everything that this node sends. It still receives messages.",
        begin={"fault": "partition", "one_way": True},
        end=None,
        key="nodes",
    ),
    NodeFault(
        id="slow",
        name=f"Add {latency_text(SLOW_MS)} latency",
        undo="Remove latency",
        tip="Delay all messages to and from this node",
        begin={"fault": "slow", "delay_ms": SLOW_MS},
        end={"fault": "slow", "delay_ms": 0},
    ),
)
