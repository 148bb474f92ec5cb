"""Registry of the gallery's panels, popovers and dialogs, with the steps that open each one.

`test_main_window_gallery.py` fails if a panel or dialog is missing from this registry.
"""

from collections.abc import Awaitable, Callable
from typing import Final, NamedTuple

from PySide6.QtWidgets import QWidget

from helios_desktop.core.config.saved_clusters import SavedCluster
from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.graphs.definitions import standard_graphs
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.net.endpoint import Question
from helios_desktop.core.sources.net.failures import Failure
from helios_desktop.qt.clusters.all_clusters import AllClustersPage
from helios_desktop.qt.commands.help_dialogs import DocsDialog
from helios_desktop.qt.commands.palette import Palette
from helios_desktop.qt.commands.shortcuts_dialog import ShortcutsDialog
from helios_desktop.qt.connect.compare_dialog import CompareDialog
from helios_desktop.qt.connect.connect_dialog import ConnectDialog
from helios_desktop.qt.connect.password_dialog import PasswordDialog
from helios_desktop.qt.graphs.graph_list import GraphList
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.graphs.threshold_dialog import ThresholdDialog, ask_threshold
from helios_desktop.qt.graphs.time_range import RangeDialog
from helios_desktop.qt.inspector.side_panel import SidePanel
from helios_desktop.qt.navigation.state import SidePage
from helios_desktop.qt.playback.notes_controller import NoteDialog
from helios_desktop.qt.playback.notes_dialog import NotesDialog
from helios_desktop.qt.settings.settings_dialog import SettingsDialog
from helios_desktop.qt.start_page.page import StartPage
from helios_desktop.qt.status.header import Header
from helios_desktop.qt.status.node_cards import NodeCards
from helios_desktop.qt.subscriptions.toggles import SubscriptionsBar
from helios_desktop.qt.timeline.export_dialog import ExportDialog
from helios_desktop.qt.timeline.panel import TimelinePanel
from helios_desktop.qt.widgets.progress_dialog import ProgressDialog
from helios_desktop.qt.window.banner import Banner
from helios_desktop.qt.window.gateway_offer import GatewayDialog
from helios_desktop.qt.window.main_window import MainWindow
from helios_system.tasks import Tasks
from tests.support.qt.connection_checks import add_results
from tests.support.qt.steps import wait_for_selection
from tests.support.waiting import until
from tests.tools.gallery.stage import PROFILES, Stage
from tests.tools.gallery.states import STATES

FRAME: Final = "Frame"
PANELS: Final = "Panels"
POPOVERS: Final = "Popovers"
DIALOGS: Final = "Dialogs"
WHOLE: Final = frozenset({"live", "down", "no-quorum", "stale", "replay", "demo"})
"""States that the full window must convey at a glance, at every size."""
ALL: Final = frozenset(STATES) - {"demo"}
SOME: Final = frozenset({"live", "long", "large", "scripts", "replay"})
"""States for panels in which only names and times vary by state."""

WITH_PAST: Final = frozenset({"live", "long", "scripts", "nine"})
"""States with a resolved incident. In "large", the latencies keep the only incident open."""

Find = Callable[[Stage], Awaitable[QWidget]]


class Panel(NamedTuple):
    """A gallery entry. It is skipped in states where its widget is hidden.

    Attributes:
        kind: The widget class, which the test uses to check that the registry is complete.
        find: Returns the widget, opening it if necessary.
    """

    group: str
    title: str
    kind: type[QWidget]
    find: Find
    states: frozenset[str] = ALL


def _of(part: Callable[[Stage], QWidget]) -> Find:
    async def find(stage: Stage) -> QWidget:
        return part(stage)

    return find


def _side(key: SidePage) -> Find:
    """Return a finder for a side panel page."""

    async def find(stage: Stage) -> QWidget:
        stage.window.view.navigator.open_page(key)
        return stage.window.panels.side

    return find


def _opened(action: str, kind: type[QWidget]) -> Find:
    """Return a finder for the widget that a window action opens."""

    async def find(stage: Stage) -> QWidget:
        stage.window.commands[action].trigger()
        return await stage.find(kind)

    return find


async def _gateways(stage: Stage) -> QWidget:
    view = stage.window.view
    dialog = GatewayDialog(stage.window, {node: f"https://{node}:8443" for node in view.latest.members}, view.names)
    dialog.open()
    return dialog


async def _compare(stage: Stage) -> QWidget:
    """Open the Compare dialog directly. It is offered only for etcd, but looks the same for every cluster."""
    source = stage.window.view.source
    assert isinstance(source, Monitor)
    CompareDialog(stage.window, source, Tasks(lambda _error: None)).open()
    return await stage.find(CompareDialog)


async def _threshold(stage: Stage) -> QWidget:
    latency, *_ = standard_graphs()
    ask_threshold(latency, stage.window.view, stage.window)
    return await stage.find(ThresholdDialog)


def _asked(question: Question) -> Find:
    async def find(stage: Stage) -> QWidget:
        PasswordDialog(stage.window, question).open()
        return await stage.find(PasswordDialog)

    return find


def _sized(width: int, height: int) -> Find:
    """Return a finder that resizes the main window."""

    async def find(stage: Stage) -> QWidget:
        stage.window.resize(width, height)
        await stage.settle()
        return stage.window

    return find


async def _why(stage: Stage) -> QWidget:
    stage.window.panels.show_why()
    return stage.window.panels.side


def _past_incident(part: Find) -> Find:
    """Wrap a finder so that the window shows the first resolved incident."""

    async def find(stage: Stage) -> QWidget:
        view = stage.window.view
        assert view.source is not None
        log = view.source.log
        bodies = (log[number].body for number in range(log.first, log.end))
        stage.window.view.navigator.open_incident(
            next(body for body in bodies if isinstance(body, Incident) and body.until_ns)
        )
        await wait_for_selection(stage.window)
        await stage.settle()
        return await part(stage)

    return find


async def _reading(stage: Stage) -> QWidget:
    dialog = ProgressDialog("Opening the recording", stage.window)
    dialog.show_progress(0.4)
    dialog.open()
    return dialog


async def _node(stage: Stage) -> QWidget:
    stage.window.view.navigator.open_node(next(iter(stage.window.view.state.nodes)))
    return stage.window.panels.side


async def _all_clusters(stage: Stage) -> QWidget:
    stage.window.view.navigator.toggle_all_clusters()
    return stage.window.all_clusters


async def _palette(stage: Stage) -> QWidget:
    palette = stage.window.command_controller.palette
    palette.open()
    return palette


def _tested(known: SavedCluster, step: CheckStep, failure: Failure) -> Callable[[Stage], Awaitable[QWidget]]:
    """Return a finder for the Connect dialog after a connection test fails at `step` on the first server."""

    async def run_check(check: ClusterCheck) -> None:
        for address in check.config.addresses:
            add_results(check, address, step if address == check.config.address else None, failure)

    async def show(stage: Stage) -> QWidget:
        dialog = ConnectDialog(stage.host.saved_clusters, stage.window, Tasks(), known=known, run_check=run_check)
        dialog.form.username.setText("ada")
        dialog.form.password.setText("hush")
        dialog.show()
        dialog.test.button.click()
        await until(lambda: not dialog.test.is_running)
        return dialog

    return show


async def _export(stage: Stage) -> QWidget:
    dialog = stage.window.panels.timeline.open_export()
    assert dialog is not None
    return dialog


_PASSWORD: Final = Question("shop-prod", "Password for ada:")
_ETCD: Final = SavedCluster(id="", name="k8s-prod", addresses=("https://10.0.12.214:2379",))


SHOWN: Final = (
    Panel(FRAME, "Window", MainWindow, _of(lambda stage: stage.window), ALL | WHOLE),
    # A laptop at 200%.
    Panel(FRAME, "Window of 960 × 540", MainWindow, _sized(960, 540), SOME | {"no-quorum"}),
    Panel(FRAME, "Window of 1440 × 900", MainWindow, _sized(1440, 900), WHOLE),
    Panel(FRAME, "Window of 1920 × 1080", MainWindow, _sized(1920, 1080), WHOLE),
    Panel(FRAME, "Window of 2560 × 1440", MainWindow, _sized(2560, 1440), WHOLE),
    Panel(FRAME, "Start page", StartPage, _of(lambda stage: stage.window.start_page)),
    Panel(FRAME, "All clusters", AllClustersPage, _all_clusters, SOME | {"no-quorum"}),
    Panel(FRAME, "Header", Header, _of(lambda stage: stage.window.panels.header)),
    Panel(FRAME, "Banner", Banner, _of(lambda stage: stage.window.panels.banner)),
    Panel(PANELS, "Nodes", NodeCards, _of(lambda stage: stage.window.panels.nodes)),
    Panel(PANELS, "Graphs", GraphsPanel, _of(lambda stage: stage.window.panels.charts)),
    Panel(PANELS, "More graphs", GraphList, _of(lambda stage: stage.window.panels.graph_list)),
    Panel(PANELS, "Timeline", TimelinePanel, _of(lambda stage: stage.window.panels.timeline)),
    Panel(PANELS, "Why?", SidePanel, _why, ALL - {"empty"}),
    Panel(FRAME, "Past incident", MainWindow, _past_incident(_sized(1366, 768)), WITH_PAST),
    Panel(FRAME, "Past incident in 960 × 540", MainWindow, _past_incident(_sized(960, 540)), WITH_PAST),
    Panel(PANELS, "Node", SidePanel, _node, ALL - {"empty", "loading"}),
    Panel(PANELS, "Event", SidePanel, _side("inspector"), ALL - {"empty"}),
    Panel(PANELS, "Faults", SidePanel, _side("demo"), frozenset({"demo"})),
    Panel(
        PANELS,
        "Subscriptions",
        SubscriptionsBar,
        _of(lambda stage: stage.window.panels.subscriptions),
        frozenset({"live", "nine", "stale", "turned-off"}),
    ),
    Panel(POPOVERS, "Search", Palette, _palette, SOME | {"empty"}),
    Panel(DIALOGS, "Connect", ConnectDialog, _opened("cluster.connect", ConnectDialog), frozenset({"empty"})),
    *(
        Panel(DIALOGS, f"Connect, {name}", ConnectDialog, _tested(*test), frozenset({"refused"}))
        for name, test in {
            "wrong password": (PROFILES[-1], CheckStep.LOGIN, Failure(Cause.BAD_CREDENTIALS, "401")),
            "etcd": (
                _ETCD,
                CheckStep.CLIENT_CERTIFICATE,
                Failure(
                    Cause.TLS,
                    "the server requires a client certificate",
                    diagnosis=Diagnosis.CLIENT_CERTIFICATE_REQUIRED,
                ),
            ),
        }.items()
    ),
    Panel(DIALOGS, "Opening the recording", ProgressDialog, _reading, frozenset({"empty"})),
    Panel(DIALOGS, "Password", PasswordDialog, _asked(_PASSWORD), frozenset({"live"})),
    Panel(DIALOGS, "Add addresses", GatewayDialog, _gateways, frozenset({"live", "long"})),
    Panel(DIALOGS, "Compare data", CompareDialog, _compare, frozenset({"live"})),
    Panel(DIALOGS, "Settings", SettingsDialog, _opened("settings.show", SettingsDialog), frozenset({"live"})),
    Panel(DIALOGS, "Shortcuts", ShortcutsDialog, _opened("shortcuts.show", ShortcutsDialog), frozenset({"live"})),
    Panel(DIALOGS, "Documentation", DocsDialog, _opened("help.docs", DocsDialog), frozenset({"live"})),
    Panel(DIALOGS, "Notes", NotesDialog, _opened("notes.list", NotesDialog), SOME | {"loading"}),
    Panel(DIALOGS, "Note", NoteDialog, _opened("notes.bookmark", NoteDialog), SOME),
    Panel(DIALOGS, "Save a recording", ExportDialog, _opened("recording.save", ExportDialog), SOME),
    Panel(DIALOGS, "Incident report", ExportDialog, _opened("recording.report", ExportDialog), frozenset({"live"})),
    Panel(DIALOGS, "Export", ExportDialog, _export, SOME),
    Panel(DIALOGS, "Threshold", ThresholdDialog, _threshold, frozenset({"live"})),
    Panel(DIALOGS, "Time range", RangeDialog, _opened("graphs.range", RangeDialog), frozenset({"live"})),
)
