"""The main window: creates its parts, connects them, and passes actions on to the monitor and the application."""

import asyncio
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from PySide6.QtCore import QSettings, Qt, Signal
from PySide6.QtGui import QCloseEvent, QDragEnterEvent, QDropEvent, QKeyEvent
from PySide6.QtWidgets import (
    QAbstractButton,
    QApplication,
    QDialog,
    QMainWindow,
    QStackedWidget,
    QVBoxLayout,
    QWidget,
)

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedClusterError
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.monitor.cluster_source import ClusterSource, opened_recording
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.core.sources.address_parser import LinkError, address_in
from helios_desktop.core.system.tasks import Tasks
from helios_desktop.qt.alerts.alerting import ClusterAlert
from helios_desktop.qt.clusters.open_clusters import ClusterMenu
from helios_desktop.qt.commands.actions import Action, ActionContext
from helios_desktop.qt.commands.command_controller import CommandController
from helios_desktop.qt.commands.palette_entries import (
    Source,
    cluster_entries,
    incident_entries,
    node_entries,
    note_entries,
)
from helios_desktop.qt.connect.connect_controller import ConnectController, ConnectionActions
from helios_desktop.qt.history.history_controller import HistoryController
from helios_desktop.qt.host import AppInterface
from helios_desktop.qt.manage.settings_controller import SettingsController
from helios_desktop.qt.pacer import Pacer
from helios_desktop.qt.style.theme import Theme, apply_style_sheet
from helios_desktop.qt.timeline.header import Tab
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.dialogs import dropped_files
from helios_desktop.qt.window.actions import window_actions
from helios_desktop.qt.window.all_clusters import AllClusters
from helios_desktop.qt.window.appearance import Appearance
from helios_desktop.qt.window.incident_controller import IncidentController
from helios_desktop.qt.window.layout import MINIMUM, restore_geometry, save_geometry, tab_stops, window_title
from helios_desktop.qt.window.panels import Panels
from helios_desktop.qt.window.start_controller import StartController

ORGANISATION: Final = "helios-desktop"


def window_settings() -> QSettings:
    """Return the settings of the window itself, such as its geometry. All others are in the user's settings file."""
    return QSettings(QSettings.Format.IniFormat, QSettings.Scope.UserScope, ORGANISATION, "window")


class MainWindow(QMainWindow):
    """A window for one cluster at a time, live or replayed. Create it on the loop of `loop.run`, after `load_fonts`.

    Closing hides it, and lets `wait_closed` return; then call `shut_down`. `theme` overrides the settings until the
    user chooses one.
    """

    incidents_seen = Signal(object)
    """The user has opened *Incidents*, or an incident, of this `OpenCluster`."""

    def __init__(
        self,
        host: AppInterface,
        app: QApplication,
        settings: QSettings,
        theme: Theme | None = None,
    ) -> None:
        super().__init__()
        self._host = host
        self._settings = settings
        self._live: Monitor | None = None
        self._shown: ClusterSource | None = None
        self._subscriptions = ExitStack()
        self._alerts: Sequence[ClusterAlert] = ()
        self._closed = asyncio.Event()
        self._tasks = Tasks()
        self.pacer = Pacer(self, self._can_wait)
        self.appearance = Appearance(app, host.settings, theme)
        theme = self.appearance.theme
        self.view = ViewContext(theme, self.appearance.times)
        self.view.setParent(self)  # so that its connections to functions end with the window
        self._start_controller = StartController(
            host, self.view, settings, self._tasks, say=self.say, list_saved_clusters=self._list_saved_clusters
        )
        self.start_page = self._start_controller.page
        self.all_clusters = AllClusters(self.view, host)
        self.panels = Panels(self.view, settings, self._tasks)
        self.pages = QStackedWidget()
        self._central = QWidget()
        self._connect_controller = ConnectController(
            host,
            self,
            self._tasks,
            say=self.say,
            show_busy=self.start_page.set_busy,
            list_saved_clusters=self._list_saved_clusters,
        )
        self.clusters = ClusterMenu(
            host,
            self._connect_controller,
            self._tasks,
            show=self.show_cluster,
            show_all=self.show_all_clusters,
            show_saved=self.show_start_page,
        )
        self.settings_controller = SettingsController(host.settings, self, self._tasks, self._names_for, self.say)
        self.questions = self._connect_controller.questions
        self._connection_actions = ConnectionActions(self._connect_controller, self.pacer.refresh)
        self.history_controller = HistoryController(
            host,
            self,
            self._tasks,
            self.view,
            graph_range=self.panels.charts.visible_ns,
            show=self.show_replay,
            event_reached=self.panels.choose,
            selected=lambda: self.panels.selected,
            say=self.say,
            saved=self._start_controller.add_recording,
        )
        self.incidents = IncidentController(
            self.view, self.panels, self.history_controller.replay_controller, self._tasks, self.go_live
        )
        self.command_controller = CommandController(
            self,
            settings,
            theme,
            self._all_actions(),
            self._connect_controller.open_saved,
            self._sources(),
        )
        self.commands = self.command_controller.commands
        self._build()
        apply_style_sheet(self, theme)
        self._connect_signals()
        restore_geometry(settings, self)
        self._apply_time_style(self.appearance.times)
        self.show_monitor(None)

    # Called by the application

    @property
    def live(self) -> Monitor | None:
        """The live cluster, shown or behind a replay."""
        return self._live

    @property
    def shown(self) -> ClusterSource | None:
        """The shown source: the live cluster or a replay."""
        return self._shown

    def show_monitor(self, monitor: Monitor | None) -> None:
        """Show this live cluster; None shows the start page. A replay is closed.

        A replay stays open if the new monitor only continues with the same journal, for example after another process
        that recorded the cluster was closed.
        """
        before, self._live = self._live, monitor
        if self.history_controller.replay is not None and _is_successor(monitor, before):
            self.history_controller.set_source(self._shown, monitor)
        else:
            self._show(monitor)

    def show_replay(self, replay: Replay, path: Path | None = None) -> None:
        """Show a replay. The window closes it when it shows something else. The live cluster continues.

        path: the recording that the user opened
        """
        if path is not None:
            self._start_controller.add_recording(path)
        replay.jumped = self._jumped
        replay.moved = self._moved
        self._show(replay)

    def say(self, sentence: str) -> None:
        """Show an error in the banner."""
        self.panels.banner.say(sentence)

    def show_alerts(self, alerts: Sequence[ClusterAlert]) -> None:
        """Show the number of open alerts in the title, and that of new incidents at *Incidents* and in the menu."""
        self._alerts = alerts
        self._count_alerts()
        self.pacer.request_refresh()

    def _count_alerts(self) -> None:
        shown = self._shown_cluster
        unseen = self.clusters.unseen = Counter(alert.opened for alert in self._alerts if alert.is_new)
        self.panels.timeline.header.new_incidents = 0 if shown is None else unseen[shown]
        self.panels.header.alerts_elsewhere = sum(alert.is_open for alert in self._alerts if alert.opened is not shown)
        self._show_title()

    @property
    def _shown_cluster(self) -> OpenCluster | None:
        """The open cluster whose present or past is shown; None while a recording from a file is shown."""
        return None if opened_recording(self._shown, self._live) else self._host.shown

    def _mark_incidents_seen(self) -> None:
        if self._shown_cluster is not None:
            self.incidents_seen.emit(self._shown_cluster)

    def go_to_alert(self, alert: ClusterAlert) -> None:
        """Show the cluster of an alert, and its incident or event."""
        if alert.event is None:
            self.show_cluster(alert.opened)
        else:
            self._go_to_event(alert.opened, alert.event)
        self._mark_incidents_seen()

    def show_incident(self, incident: Incident) -> None:
        """Show an incident of the shown cluster or recording. Parts of the window emit `view.incident_requested`."""
        self.panels.selected = None  # the replay of the incident would select it again
        self.incidents.show(incident)
        self._mark_incidents_seen()

    def show_cluster(self, opened: OpenCluster) -> None:
        """Show one of the open clusters."""
        self._host.show(opened)
        self.show_page()

    def _go_to_event(self, opened: OpenCluster, number: int) -> None:
        self.show_cluster(opened)
        live = self._live
        if live is None or live is not opened.monitor:
            return
        self.go_live()
        event = live.log.get(number)
        if event is not None and isinstance(event.body, Incident):
            self.show_incident(event.body)
        else:
            self.panels.seek(number)

    def show_all_clusters(self) -> None:
        """Show the page with all clusters, or return from it."""
        if self.pages.currentWidget() is self.all_clusters:
            self.show_page()
        else:
            self.pages.setCurrentWidget(self.all_clusters)
            self.panels.header.hide()
            self.pacer.refresh()

    def show_start_page(self) -> None:
        """Show the start page with the saved clusters. The open clusters stay open."""
        self.pages.setCurrentWidget(self.start_page)
        self.panels.header.hide()
        self.start_page.take_focus()

    def show_page(self) -> None:
        """Show the page of the cluster, or the start page."""
        self.pages.setCurrentWidget(self.start_page if self._shown is None else self.panels)
        self.panels.header.setVisible(self._shown is not None)

    def _page_changed(self) -> None:
        self.panels.banner.is_cluster_covered = self.pages.currentWidget() is not self.panels
        self.panels.banner.refresh()

    def sign_in(self, config: ClusterConfig) -> None:
        """Ask for the credentials of a cluster, and then show it."""
        self._connect_controller.sign_in_now(config)

    def follow_link(self, link: str) -> None:
        """Ask whether to connect to the address in a link. If the link is invalid, show why."""
        try:
            self._connect_controller.ask_about(address_in(link))
        except LinkError as error:
            self.say(str(error))

    @property
    def is_closed(self) -> bool:
        """Whether the user has closed the window."""
        return self._closed.is_set()

    async def wait_closed(self) -> None:
        """Return when the user has closed the window."""
        await self._closed.wait()

    async def shut_down(self) -> None:
        """Stop all tasks and close all files. The window must not be used afterwards."""
        self._subscriptions.close()
        self.pacer.stop()
        await self._tasks.close()
        self.panels.close_files()
        await self.history_controller.close()
        self._start_controller.close()

    def _show(self, source: ClusterSource | None) -> None:
        replay = source if isinstance(source, Replay) else None
        # The live cluster and its replay use the event numbers of the journal, so the selection remains valid.
        before = None if self._shown is None else self._shown.history
        is_same_file = source is not None and before is not None and source.history == before
        selected = self.panels.selected if is_same_file else None
        monitor = source if isinstance(source, Monitor) else None
        self._subscriptions.close()
        if source is not None:
            self._subscriptions.callback(source.listen(self.pacer.on_observation))
        if isinstance(source, Monitor):
            self._subscriptions.callback(source.listen_to_jumps(self._history_changed))
        self._shown, self.view.live = source, self._live
        self.view.show(source)
        self._connection_actions.set_monitor(monitor)
        self.history_controller.set_source(source, self._live)
        demo = self._host.demo if monitor is not None else None
        if demo is not None and source is not None and source.history is not None:
            # The next start of the demo is another cluster, so the start page lists what was recorded of this one.
            self._start_controller.add_recording(source.history)
        self.panels.show_monitor(demo, selected)
        self.commands.set_context(
            ActionContext(
                is_watching=source is not None,
                is_connected=monitor is not None,
                has_history=source is not None and source.history is not None,
                is_replay=replay is not None,
                has_live=self._live is not None,
                is_demo=demo is not None,
                compares_data=monitor is not None and monitor.can_compare_data,
            )
        )
        self.panels.timeline.set_instant(None if replay is None else replay.now_ns())
        self._list_saved_clusters()
        self.show_page()
        self._count_alerts()
        # Nothing has the focus at first, so that Space presses no button; Tab goes to the first control.
        # If the user is in the history bar, it keeps the focus.
        if not self.history_controller.history.hasFocus() or source is None:
            if source is None:
                self.start_page.take_focus()
            else:
                self._central.setFocus()
        self.settings_controller.show_mistakes()
        self.pacer.refresh()

    def _can_wait(self) -> bool:
        """Return whether periodic messages can be drawn later without a visible difference."""
        is_list = self.panels.timeline.header.tab is Tab.ALL
        return self.pages.currentWidget() is self.panels and self.view.is_calm and not is_list

    def _show_title(self) -> None:
        self.setWindowTitle(window_title(self._shown, sum(alert.is_open for alert in self._alerts)))

    # Pause and replay

    def pause(self) -> None:
        """Pause the view or the replay. Recording continues."""
        if self.history_controller.replay is not None:
            self.history_controller.replay_controller.pause()
        else:
            self._set_paused(True)

    def go_live(self) -> None:
        """Return to the present from a pause or a replay, also from one that is being opened."""
        self.incidents.leave_past()
        self.history_controller.replay_controller.forget()
        if self.history_controller.replay is not None:
            self._show(self._live)
        else:
            self._set_paused(False)

    def _set_paused(self, is_paused: bool) -> None:
        self.view.pause(is_paused)
        self.pacer.refresh()

    def toggle_pause(self) -> None:
        """Pause or resume the view or the replay, unless another page covers it."""
        if self.pages.currentWidget() is not self.panels:
            return
        if self.history_controller.replay is not None:
            self.history_controller.replay_controller.toggle_play()
        elif self.view.is_paused:
            self.go_live()
        else:
            self.pause()

    def _history_changed(self) -> None:
        """The log of the live cluster was replaced, or older events were fetched."""
        self.panels.timeline.reload()
        self.history_controller.history.reload()
        self._show_title()
        self._jumped()

    def _jumped(self) -> None:
        """Events and series were replaced, for example after a jump in a replay."""
        self.panels.show_jump()
        self.pacer.request_refresh()

    def _moved(self) -> None:
        """The time of the replay has changed."""
        replay = self.history_controller.replay
        self.panels.timeline.set_instant(None if replay is None else replay.now_ns())
        self.pacer.request_refresh()

    # Input

    def closeEvent(self, event: QCloseEvent) -> None:
        """Save the layout and hide. The application deletes the window after everything in it was closed."""
        save_geometry(self._settings, self)
        self._settings.sync()
        for dialog in self.findChildren(QDialog):
            dialog.close()
        self._closed.set()
        event.accept()  # a window that refuses to close cancels a logout

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Enter presses the button with the focus, and Escape goes back one step, if nothing else used the key."""
        focused = QApplication.focusWidget()
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter) and isinstance(focused, QAbstractButton):
            focused.click()
        elif event.key() == Qt.Key.Key_Escape and self.pages.currentWidget() is not self.panels:
            self.show_page()
        elif event.key() == Qt.Key.Key_Escape and self.view.is_past_incident:
            if opened_recording(self._shown, self._live) is None:
                self.go_live()
            else:
                self.incidents.leave_past()  # a key that is pressed so often must not close a file
        elif event.key() == Qt.Key.Key_Escape and not self.panels.side.isHidden():
            self.panels.side.close_page()
        elif event.key() == Qt.Key.Key_Escape and opened_recording(self._shown, self._live) is None:
            self.go_live()
        else:
            super().keyPressEvent(event)

    def focusNextPrevChild(self, next: bool) -> bool:
        """Move the focus in reading order."""
        stops, focused = tab_stops(self.parts), QApplication.focusWidget()
        if not stops:
            return False
        at = stops.index(focused) + (1 if next else -1) if focused in stops else 0 if next else -1
        stops[at % len(stops)].setFocus(Qt.FocusReason.TabFocusReason if next else Qt.FocusReason.BacktabFocusReason)
        return True

    @property
    def parts(self) -> tuple[QWidget, ...]:
        """Everything in the window, in reading order."""
        panels = self.panels
        above = (panels.header, panels.banner, self.start_page, self.all_clusters)
        return (*above, *panels.in_order)

    def dragEnterEvent(self, event: QDragEnterEvent) -> None:
        """Accept a recording, or logs."""
        if dropped_files(event.mimeData()):
            event.acceptProposedAction()

    def dropEvent(self, event: QDropEvent) -> None:
        """Open the dropped files."""
        if paths := dropped_files(event.mimeData()):
            event.acceptProposedAction()
            self.history_controller.replay_controller.open(*paths)

    def _list_saved_clusters(self) -> None:
        try:
            saved_clusters, problem = self._host.saved_clusters.list(), ""
        except SavedClusterError as error:
            saved_clusters, problem = (), str(error)
        self._start_controller.show_saved_clusters(saved_clusters, problem)
        self.clusters.saved = saved_clusters
        self.command_controller.show_saved_clusters(saved_clusters)

    def _apply_theme(self, theme: Theme) -> None:
        apply_style_sheet(self, theme)
        self.view.set_appearance(theme, self.view.times)
        self.command_controller.palette.set_theme(theme)
        self.pacer.refresh()

    def _names_for(self, setting: tuple[str, ...]) -> Mapping[str, str]:
        """Return the possible keys of a setting that is a table, with their titles."""
        clusters = self.clusters.saved if setting == ("alerts", "clusters") else ()
        return {saved_cluster.id: saved_cluster.name for saved_cluster in clusters}

    def _apply_time_style(self, style: TimeStyle) -> None:
        self.view.set_appearance(self.view.theme, style)
        self.pacer.refresh()

    # Construction

    def _build(self) -> None:
        self.setAcceptDrops(True)
        self.pages.addWidget(self.start_page)
        self.pages.addWidget(self.panels)
        self.pages.addWidget(self.all_clusters)
        central = self._central
        central.setFocusPolicy(Qt.FocusPolicy.ClickFocus)
        central.setAccessibleName("Overview")
        column = QVBoxLayout(central)
        column.setContentsMargins(0, 0, 0, 0)
        column.setSpacing(0)
        for above in (self.panels.header, self.panels.banner):
            column.addWidget(above)
        column.addWidget(self.pages, 1)
        self.panels.add_history(self.history_controller.history)
        self.setCentralWidget(central)
        self.setMinimumSize(*MINIMUM)

    def _connect_signals(self) -> None:
        self.appearance.theme_changed.connect(self._apply_theme)
        self.appearance.times_changed.connect(self._apply_time_style)
        self.appearance.failed.connect(self.say)
        self._host.settings.changed.connect(self.settings_controller.show_mistakes)
        self._host.settings.saved_clusters_changed.connect(self._list_saved_clusters)
        self.pages.currentChanged.connect(self._page_changed)
        self.view.incident_requested.connect(self.show_incident)
        self.history_controller.history.incidents = self.panels.timeline.incidents.known
        header = self.panels.header
        header.pause.clicked.connect(lambda: self.pause() if header.follows_present else self.go_live())
        self.commands.explain(header.pause, "view.hold")
        self.commands.explain(header.search, "palette.open")
        header.search.clicked.connect(self.command_controller.palette.open)
        header.reconnect_requested.connect(self._connection_actions.reconnect)
        header.sign_in_requested.connect(self._connection_actions.sign_in)
        header.cluster.clicked.connect(self._open_menu)
        self.commands.explain(self.panels.timeline.header.search, "timeline.find")
        self.panels.banner.reconnect_requested.connect(self._connection_actions.reconnect)
        self.panels.banner.sign_in_requested.connect(self._connection_actions.sign_in)
        self.panels.banner.gateways_added.connect(self._connection_actions.add_gateways)
        for part in (self.start_page, self.all_clusters):
            part.search.clicked.connect(self.command_controller.palette.open)
            self.commands.explain(part.search, "palette.open")
        self.all_clusters.cluster.clicked.connect(self._open_menu)
        self.all_clusters.event_chosen.connect(self._go_to_event)
        self.all_clusters.chosen.connect(self.show_cluster)
        self.start_page.back.clicked.connect(self.show_page)
        self.panels.timeline.header.tabs[Tab.INCIDENTS].clicked.connect(self._mark_incidents_seen)
        self._start_controller.connect_signals(
            self._connect_controller, self.history_controller.replay_controller, self.settings_controller
        )
        self.panels.seek_requested.connect(self.history_controller.replay_controller.seek_event)
        self.panels.timeline.live_requested.connect(self.go_live)
        self.panels.add_actions(self.commands)
        self.pacer.add(self.panels, self.incidents.refresh)
        self.panels.add_to_pacer(self.pacer)
        # The history bar decides whether it is shown, and reads the bookmarks also while it is hidden.
        self.pacer.add(self.panels, self.history_controller.history.refresh)
        self.pacer.add(self.start_page, self._start_controller.refresh)
        self.pacer.add(self.all_clusters, self.all_clusters.refresh)
        self.pacer.add(self, self._show_title)

    def _all_actions(self) -> tuple[Action, ...]:
        """Return the actions of all parts."""
        return (
            *self._connect_controller.create_actions(),
            *self._start_controller.create_actions(),
            *self._connection_actions.create_actions(),
            *self.history_controller.create_actions(),
            *self.panels.timeline.create_actions(),
            *self.panels.graph_actions.create_actions(),
            *self.appearance.create_actions(),
            *self.settings_controller.create_actions(),
            *self.clusters.create_actions(),
            *self.panels.header.subscriptions.create_actions(),
            *window_actions(self, self.panels, toggle_pause=self.toggle_pause, go_live=self.go_live),
        )

    def _sources(self) -> tuple[Source, ...]:
        """Return the sources of entries for the command palette."""
        return (
            lambda: cluster_entries(
                self._host.opened,
                self._host.shown,
                self.clusters.saved,
                self.show_cluster,
                self._connect_controller.open_saved,
            ),
            lambda: node_entries(self._shown, self.view.open_node, self.panels.timeline.show_only_node),
            lambda: incident_entries(
                self.panels.timeline.incidents.known(), self.show_incident, self.view.names.shorten, self.view.times
            ),
            lambda: note_entries(
                self.history_controller.history.notes, self.history_controller.go_to_note, self.appearance.times
            ),
        )

    def bring_to_front(self) -> None:
        """Show the window, and bring it to the front."""
        if self.isMinimized():
            self.showNormal()
        self.raise_()
        self.activateWindow()

    def _open_menu(self) -> None:
        """Open the menu of all clusters below the name of the one that is shown."""
        button = self.panels.header.cluster
        if not button.isVisible():
            button = self.all_clusters.cluster
        menu = self.clusters.menu(self, self.commands, self.view.theme)
        menu.popup(button.mapToGlobal(button.rect().bottomLeft()))


def _is_successor(source: ClusterSource | None, before: ClusterSource | None) -> bool:
    """Whether a source continues the journal of the previous one."""
    if source is None or before is None or source is before:
        return False
    return source.history is not None and source.history == before.history
