"""The top of the window: the cluster's name, its health and for how long, and what that means for writes."""

from collections.abc import Callable
from typing import Final

from PySide6.QtCore import Signal
from PySide6.QtGui import QResizeEvent
from PySide6.QtWidgets import QFrame, QHBoxLayout, QWidget

from helios_desktop.core.cluster.headline import headline_since_ns
from helios_desktop.core.cluster.incidents.description import IncidentDescription
from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.model.formatting import age_text, clock_style, date_text, length_text, time_text
from helios_desktop.core.model.health import ClusterHealth, Health
from helios_desktop.core.model.observation import RECEIVING, Cause, Phase
from helios_desktop.core.model.sentences import plural
from helios_desktop.core.model.short_names import short_names
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.cluster_source import environment_of
from helios_desktop.core.sources.net.tls import NOT_VERIFIED, NOT_VERIFIED_ADVICE
from helios_desktop.qt.commands.commands import shown_keys
from helios_desktop.qt.style.icons import LEVEL_SYMBOLS
from helios_desktop.qt.style.measures import MARGIN, measures_for, scaled
from helios_desktop.qt.style.theme import StateColours
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.announcements import announce
from helios_desktop.qt.widgets.boxes import hbox, vbox
from helios_desktop.qt.widgets.buttons import PADDING, ToolButton
from helios_desktop.qt.widgets.heading import Heading, Headline
from helios_desktop.qt.widgets.labels import (
    Badge,
    ElidedLabel,
    make_label,
    show_health,
    show_kind,
    show_text,
    show_tip,
)
from helios_desktop.qt.widgets.painting import environment_colours, is_production
from helios_desktop.qt.window.subscriptions import SubscriptionsButton
from helios_desktop.qt.wording.connection_text import (
    ConnectionProblem,
    ProblemTracker,
    active_observers,
    connection_summary,
    needs_sign_in,
    recording_text,
)

_MINUTE_NS: Final = 60 * NS
_DATE_FROM_PX: Final = 1_100
_WORDS_FROM_PX: Final = 860
"""In a narrower window, symbols replace words to make room for times."""
_WRONG: Final = (Health.DEGRADED, Health.CRITICAL)
_LEVELS_WITH_FOR: Final = (Health.HEALTHY, Health.UNKNOWN)
"""The duration of these levels reads "Healthy for 5 m"."""


class Header(QFrame):
    """The top bar and the headline, filled with the colour of the health. The height does not depend on the health.

    Args:
        view: Supplies the cluster and the shown time.
        is_explained: Returns whether the page that *Why?* opens is already shown.
        is_zoomed: Returns whether the graphs show a time range that does not follow the present.
    """

    why_requested = Signal()
    reconnect_requested = Signal()
    sign_in_requested = Signal()

    def __init__(self, view: ViewContext, is_explained: Callable[[], bool], is_zoomed: Callable[[], bool]) -> None:
        super().__init__()
        self._is_explained, self._is_zoomed = is_explained, is_zoomed
        self._view = view
        self._problems = ProblemTracker()
        self.headline = Headline("", "", "")
        self.summary: Headline | None = None
        """What happened in the recording; None until that is known."""
        self._announced: object = None
        self._announcement = ""
        self._level = Health.UNKNOWN
        self.heading = Heading()
        self.cluster = ToolButton(kind="title", opens=True)
        self.alerts_elsewhere = 0
        """The number of open alerts of the clusters that are not shown. It is written beside the name."""
        self.badge = Badge()
        self.insecure = Badge()
        """Shown for as long as certificates are not verified."""
        self.domain = ElidedLabel("faint")
        """The domain that the names of the members leave out. It only gets the room that is left."""
        self._demo_buttons: tuple[ToolButton, ...] = ()
        self.time = ToolButton()
        """Shows the time of a pause or a replay. In the live view, it leads to the selected time."""
        self.live = ToolButton()
        """Shows the connections; while the past is shown, the health of the live cluster."""
        self.range = ToolButton(opens=True)
        self.pause = ToolButton()
        self.search = ToolButton("Search", "search")
        self.subscriptions = SubscriptionsButton(view)
        self.turn_on = ToolButton("Turn on", kind="filled")
        self.wait = make_label(kind="faint")
        self.why = ToolButton("Why?", kind="filled")
        self.reconnect = ToolButton("Reconnect now", kind="filled")
        self.sign_in = ToolButton("Sign in", kind="filled")
        self._actions = (self.turn_on, self.wait, self.why, self.reconnect, self.sign_in)
        self._build()
        view.source_changed.connect(self._on_source_changed)
        view.appearance_changed.connect(self.refresh)
        view.navigator.changed.connect(self.refresh)
        view.navigator.time_selected.connect(self.refresh)
        view.incident_changed.connect(self._on_incident_changed)

    def add_demo_buttons(self, other: ToolButton, main: ToolButton) -> None:
        """Add two buttons at the right of the headline, which are shown only for the demo.

        Args:
            other: The left button.
            main: The right button. Its width is fixed, so that a new text moves neither button.
        """
        self._demo_buttons = other, main
        for button in self._demo_buttons:
            self._lower.addWidget(button)
            button.hide()
        main.setFixedWidth(main.sizeHint().width() + PADDING)

    def _on_source_changed(self) -> None:
        self._problems = ProblemTracker()

    def _on_incident_changed(self) -> None:
        self._fit_height()
        # The way back from a past incident comes last, beside the health of the present.
        first = self._row.indexOf(self.time) + 2
        is_last = self._view.is_past_incident
        if is_last is not (self._row.indexOf(self.pause) == self._row.count() - 1):
            for control, place in ((self.live, first), (self.pause, self._row.indexOf(self.range) + 2)):
                self._row.removeWidget(control)
                self._row.insertWidget(-1 if is_last else place, control)
        self.refresh()

    def _fit_height(self) -> None:
        measures = measures_for(self.window().width())
        self.setFixedHeight(measures.top_bar if self._view.is_past_incident else measures.header)
        self._bar.setFixedHeight(measures.top_bar)
        self._below.setHidden(self._view.is_past_incident)

    @property
    def _is_past(self) -> bool:
        return self._view.is_replay or self._view.is_past_incident

    @property
    def _follows_present(self) -> bool:
        """Whether the button `pause` pauses. Otherwise it leads back to the present."""
        return not (self._is_past or self._view.is_paused or self._is_zoomed())

    @property
    def _is_disconnected(self) -> bool:
        monitor = self._view.monitor
        causes = (
            set()
            if monitor is None
            else {
                (observer.connection.phase, observer.connection.cause) for observer in monitor.state.observers.values()
            }
        )
        return causes == {(Phase.CLOSED, Cause.ASKED)}

    @property
    def _present(self) -> ClusterHealth | None:
        """The health of the live cluster while the user looks at its past; otherwise None."""
        live = self._view.live if self._is_past or self._view.is_paused else None
        return None if live is None else assess(live.state, live.now_ns())

    def refresh(self) -> None:
        """Update the headline, the colour, the top bar and the buttons from the view's state at the shown time."""
        view, source = self._view, self._view.source
        if source is None:
            for button in self._demo_buttons:
                button.hide()
            return
        health, now_ns = view.health, view.now_ns
        problem = self._problems.update(active_observers(view.state), now_ns)
        headline = Headline("", "", "") if view.is_past_incident else headline_of(view.state, health, problem, now_ns)
        is_calm = health.level is Health.UNKNOWN and health.leader is not None  # logs prove no more than that
        if is_calm and not view.is_past_incident and view.replay is not None and view.replay.warnings:
            headline = headline._replace(text="No incident at this time, but the logs have warnings", duration="")
        if self._is_disconnected and not view.is_paused:
            headline = Headline("Disconnected", "", "You closed the connection. The cluster is not monitored.")
        if view.is_paused and not self._is_past:  # an old verdict must not look current
            headline = headline._replace(duration=f"at {time_text(now_ns, view.times)}, paused")
        level = Health.HEALTHY if health.is_partial else health.level  # a single gateway is no reason for alarm
        if view.is_whole_recording:
            headline, level = self.summary or Headline("Reading the recording…", "", ""), Health.HEALTHY
        self._level = level = Health.UNKNOWN if self._is_disconnected else level
        show_health(self, level)
        is_plain = view.is_whole_recording or (level is Health.HEALTHY and health.is_partial)
        colour = view.theme.healthy if level is Health.HEALTHY else self._band.emphasis
        self.heading.display(
            headline, "" if is_plain else "disc" if level is Health.HEALTHY else LEVEL_SYMBOLS[level], colour
        )
        if headline != self.headline:
            self.headline = headline
            self.setAccessibleName(headline.text)
            self.setAccessibleDescription(headline.sentence)
            show_tip(self, "" if view.is_whole_recording else health.text)
            self._announce(health)
        self._show_bar()
        self._show_actions(health, problem)

    def _announce(self, health: ClusterHealth) -> None:
        """Announce a new state, but not the figures that change while it lasts."""
        faults = [(finding.cause, finding.nodes) for finding in health.findings]
        observers = self._view.state.observers.values() if self._level is Health.UNKNOWN else ()
        logins = [observer.name for observer in observers if needs_sign_in(observer)]
        state = self.summary if self._view.is_whole_recording else (self._level, health.leader, faults, logins)
        text = f"{self.headline.text}. {self.headline.sentence}"
        if state != self._announced and text != self._announcement and self.headline.text:
            self._announced, self._announcement = state, text
            announce(self, text)

    def _offer_selected_time(self) -> None:
        view, at_ns = self._view, self._view.navigator.selected_ns
        is_held = self._is_past or view.is_paused
        is_offered = not is_held and at_ns is not None and view.live is not None and bool(view.live.recording_path)
        self.time.setEnabled(is_offered)
        self.time.setVisible(is_offered or (is_held and not view.is_whole_recording))
        if is_offered:
            what = "Show the cluster at" if self.width() >= scaled(_DATE_FROM_PX) else "Show"
            self.time.show_parts(f"{what} {time_text(at_ns or 0, clock_style(view.times))}", "arrow")

    def _show_bar(self) -> None:
        view, source = self._view, self._view.source
        if source is None:
            return
        show_tip(self.cluster, "\n".join((source.config.name, *map(str, source.config.addresses))))
        environment = environment_of(source)
        is_wide = self.width() >= scaled(_WORDS_FROM_PX)
        elsewhere = f"{plural(self.alerts_elsewhere, 'alert')} elsewhere" if self.alerts_elsewhere and is_wide else ""
        self.cluster.show_parts("  ·  ".join(filter(None, (source.config.name, elsewhere))))
        warning = "TLS NOT VERIFIED" if is_wide else "INSECURE"
        self.insecure.show_text(
            warning if source.config.skips_verify else "", view.theme.warning, view.theme.background
        )
        self._offer_selected_time()
        # With an incident, it is above the lanes.
        self.domain.show_line(view.names.label if is_wide and view.description is None else "")
        self.pause.setAccessibleName("Pause the view" if self._follows_present else "")
        tip = f"Pause the view. Recording continues. ({shown_keys('Ctrl+P')})"
        self.pause.setToolTip(tip if self._follows_present else "")
        if view.description is not None and view.is_past_incident:
            self._show_past_incident(view.description, environment, is_wide=self.width() >= scaled(_DATE_FROM_PX))
        elif view.is_replay:
            at = time_text(view.now_ns, view.times, digits=3, with_zone=True)
            # In a small window, the health of the live cluster needs the room of the date.
            has_date = self.width() >= scaled(_DATE_FROM_PX)
            self.time.show_parts(f"{date_text(view.now_ns, view.times)} {at}" if has_date else at, "")
            self.pause.show_parts(self._view.wording.close if view.live is None else "Go live", "")
            self.badge.show_text(
                "RECORDING" if view.is_file else "REPLAY", view.theme.on_accent, view.theme.accent_fill
            )
        elif view.is_paused:
            at = time_text(view.now_ns, view.times, digits=3, with_zone=True)
            self.time.show_parts(f"Paused at {at}" if self.width() >= scaled(_DATE_FROM_PX) else "", "pause")
            self.pause.show_parts("Go live", "play")
        else:
            connections = connection_summary(source.state, source.now_ns())
            is_live = connections.level is Health.HEALTHY
            text = "  ·  ".join(
                filter(None, (connections.live_text or connections.text, source.state.not_understood_text))
            )
            self.live.show_parts(text, "dot" if is_live else "dot_outline")
            self.pause.show_parts(*(("Reset zoom", "") if self._is_zoomed() else ("Pause", "pause")))
        present = self._present
        show_kind(self._bar, "past" if self._is_past else "")
        show_kind(self.pause, "primary" if self._is_past else "")
        show_health(self.live, present.level if present and present.level in _WRONG else Health.HEALTHY)
        if present is not None or self._is_past:
            self.live.show_parts("" if present is None else f"Now: {view.names.shorten(present.headline)}", "")
        self.live.setVisible(bool(self.live.text()))
        tip = f"{recording_text(source)}\n{source.state.not_understood_text}".strip()
        show_tip(self.live, tip if present is None else f"{self.live.text()}. {present.detail}")
        if not self._is_past:
            band = self._band
            if source.config.colour:
                self.badge.show_text(environment, *environment_colours(view.theme, environment, source.config.colour))
            elif is_production(environment):
                fill = view.theme.mark if band.button == view.theme.surface else band.button
                self.badge.show_text(
                    environment, fill, band.text if band.fill != view.theme.background else band.emphasis
                )
            else:
                self.badge.show_text(environment, None, band.muted)
        self.subscriptions.refresh()
        # The edge of a filled button is in line with the text of the others.
        self._bar.setContentsMargins(0, 0, PADDING if is_wide and not self.subscriptions.isHidden() else 0, 0)
        self.search.show_parts("Search" if is_wide else "", "search")

    def _show_past_incident(self, description: IncidentDescription, environment: str, *, is_wide: bool) -> None:
        view = self._view
        live = view.live
        when = view.wording.in_recording if live is None else _ago_text(live.now_ns() - description.span_ns[1])
        self.time.show_parts(f"Past incident{'' if live is None else ','} {when}" if is_wide else when, "")
        self.pause.show_parts(self._view.wording.close if live is None else "Go live")
        self.badge.show_text(environment, view.theme.on_accent, view.theme.accent_fill)

    def _show_actions(self, health: ClusterHealth, problem: ConnectionProblem | None) -> None:
        is_live = not self._view.is_replay
        is_lost = self._is_disconnected or (problem is not None and health.level is Health.UNKNOWN and is_live)
        self.reconnect.setText("Connect" if self._is_disconnected else "Reconnect now")
        needs_login = is_lost and problem is not None and needs_sign_in(problem.observer)
        is_wrong = health.level in _WRONG
        wait = "" if problem is None or not is_lost else problem.countdown(self._view.now_ns)
        show_text(self.wait, wait)
        is_off = Topic.STATUS not in self.subscriptions.topics
        is_unexplained = health.level is Health.UNKNOWN and not is_lost and not is_off
        for button, is_offered in (
            (self.turn_on, is_off),
            (self.wait, bool(wait)),
            (self.why, (is_wrong or is_unexplained) and not self._is_explained()),
            (self.reconnect, is_lost and not needs_login),
            (self.sign_in, needs_login),
            *((button, self._view.demo is not None) for button in self._demo_buttons),
        ):
            button.setVisible(is_offered and not (self._view.is_past_incident or self._view.is_whole_recording))

    @property
    def _band(self) -> StateColours:
        return self._view.theme.band(self._level)

    def resizeEvent(self, event: QResizeEvent) -> None:
        """Follow the size of the window."""
        super().resizeEvent(event)
        self._fit_height()
        self._show_bar()

    def _build(self) -> None:
        self._bar, self._below = QWidget(), QWidget()
        self._bar.setObjectName("bar")
        self._lower = hbox(self.heading, margins=(MARGIN, 0, MARGIN, 4), grows=self.heading)
        self._below.setLayout(self._lower)
        self.setLayout(vbox(self._bar, self._below))
        self.setMinimumWidth(1)  # the words follow the width of the window, and must not hold it open
        row = self._row = QHBoxLayout(self._bar)
        row.setContentsMargins(MARGIN - PADDING, 0, MARGIN - PADDING, 0)
        for button in (self.cluster, self.live):
            button.allow_shrinking()
        row.addWidget(self.cluster)
        row.addWidget(self.badge)
        row.addWidget(self.insecure)
        show_tip(self.insecure, f"{NOT_VERIFIED} {NOT_VERIFIED_ADVICE}")
        row.addWidget(self.time)
        row.addWidget(self.domain, 1)
        row.setSpacing(PADDING)
        for control in (self.live, self.range, self.pause, self.search, self.subscriptions):
            row.addWidget(control)
        for action in self._actions:
            self._lower.addWidget(action)
            action.hide()
        self.search.setAccessibleName("Search")
        self.turn_on.clicked.connect(lambda: self._view.subscribe({Topic.STATUS}))
        navigator = self._view.navigator
        self.pause.clicked.connect(lambda: navigator.pause() if self._follows_present else navigator.go_live())
        self.time.clicked.connect(lambda: navigator.seek(navigator.selected_ns or 0))
        self.why.clicked.connect(self.why_requested)
        self.reconnect.clicked.connect(self.reconnect_requested)
        self.sign_in.clicked.connect(self.sign_in_requested)
        self.setFixedHeight(measures_for(0).header)


def headline_of(state: ClusterState, health: ClusterHealth, problem: ConnectionProblem | None, now_ns: int) -> Headline:
    """Return the headline of a cluster, with short names.

    Args:
        state: The state of the cluster.
        health: The assessment of `state` at `now_ns`.
        problem: The worst connection problem, if any. The sentence names it if the health is unknown.
        now_ns: The time up to which the duration is counted, in epoch nanoseconds.
    """
    text, sentence, since_ns = health.headline, health.detail, headline_since_ns(state, health)
    if problem is not None and health.level is Health.UNKNOWN:
        sentence = f"{problem.summary} {health.writes_text}"
        if not any(observer.connection.phase in RECEIVING for observer in state.observers.values()):
            # Until it has worked once, the user is still setting it up.
            rest = ClusterHealth().writes_text if state.members else problem.next_step
            text, sentence = "Not connected", f"{problem.summary} {rest}"
            since_ns = max((gap.since_ns for gap in state.gaps if gap.until_ns is None), default=None)
    lasted = "" if since_ns is None or now_ns - since_ns < NS else length_text(since_ns, now_ns)
    if health.level is Health.HEALTHY and since_ns is not None and (minutes := (now_ns - since_ns) // _MINUTE_NS) > 0:
        lasted = age_text(minutes * _MINUTE_NS)  # seconds would be movement without information
    duration = f"for {lasted}" if lasted and health.level in _LEVELS_WITH_FOR else lasted
    if health.level is not Health.UNKNOWN and off_since_ns(state, Topic.LATENCY) is not None:
        sentence += " Latency is not monitored."
    names = short_names(state.members)
    return Headline(names.shorten(text), duration, names.shorten(sentence))


def _ago_text(age_ns: int) -> str:
    """Return `6 hours ago`, in the largest whole unit."""
    for unit, minutes in (("day", 24 * 60), ("hour", 60), ("minute", 1)):
        if (count := age_ns // (minutes * _MINUTE_NS)) > 0:
            return f"{plural(count, unit)} ago"
    return "just now"
