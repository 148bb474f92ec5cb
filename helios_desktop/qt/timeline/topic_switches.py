"""The switches for the topics of the subscription, which also show whether messages arrive."""

from collections.abc import Mapping
from typing import Any, Final

from msgspec import Struct
from PySide6.QtWidgets import QHBoxLayout, QMenu, QWidget

from helios_desktop.core.cluster.state import ObserverState
from helios_desktop.core.model.formatting import age_text, rate_text
from helios_desktop.core.model.observation import Observation, Phase
from helios_desktop.core.model.report import Sourced
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.model.topics import Topic
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.qt.style.icons import line_icon
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import show_tip
from helios_desktop.qt.wording.connection_text import active_observers

_SWITCH_GAP: Final = -4
"""Between switches, whose texts already have a margin."""
_TEXT_PERIOD_S: Final = 5


class TopicTraffic(Struct, frozen=True, gc=False):
    """One topic over all gateways.

    arrives:      its data arrives: in messages of its own, in a status, or in responses over REST
    rate_hz:      messages per second
    last_seen_ns: when the last data was received
    """

    arrives: bool
    rate_hz: float
    last_seen_ns: int | None


class TopicSwitches(QWidget):
    """A filled dot means that messages arrive, a ring that the topic is on but silent, a line that it is off.

    `menu` has the same switches. In a replay they show the subscription of that time and cannot be changed.
    """

    def __init__(self, view: ViewContext) -> None:
        super().__init__()
        self._view = view
        self._drawn: tuple[object, ...] = ()
        self.menu = QMenu("Topics", self)
        self.menu.setToolTipsVisible(True)
        self.switches: dict[Topic, FlatButton] = {}
        self._title = FlatButton("Topics")
        self._title.setEnabled(False)
        self._actions = {topic: self.menu.addAction(topic_name(topic)) for topic in Topic}
        row = QHBoxLayout(self)
        row.setContentsMargins(0, 0, 0, 0)
        row.setSpacing(_SWITCH_GAP)
        row.addWidget(self._title)
        for topic, action in self._actions.items():
            switch = FlatButton(short_name(topic), "dot")
            switch.setCheckable(True)
            switch.clicked.connect(lambda is_on, topic=topic: self._toggle(topic, is_on))
            action.setCheckable(True)
            action.triggered.connect(lambda is_on, topic=topic: self._toggle(topic, is_on))
            self.switches[topic] = switch
            row.addWidget(switch)
        self._redraw()
        view.source_changed.connect(self.refresh)
        view.appearance_changed.connect(self._redraw)

    def refresh(self) -> None:
        """Draw what changed."""
        view, source = self._view, self._view.source
        if source is None:
            return
        observers = active_observers(view.state)
        topics = source.topics if isinstance(source, Monitor) else _requested(observers)
        traffic = topic_traffic(observers)
        arriving = frozenset(topic for topic in topics if traffic[topic].arrives)
        # Ages and rates are only in the menu and in tool tips.
        drawn = (arriving, topics, view.now_ns // (_TEXT_PERIOD_S * NS), isinstance(source, Monitor))
        if drawn == self._drawn:
            return
        self._drawn = drawn
        for topic in Topic:
            self._show(topic, traffic[topic], is_on=topic in topics, can_change=isinstance(source, Monitor))

    def _show(self, topic: Topic, traffic: TopicTraffic, *, is_on: bool, can_change: bool) -> None:
        theme = self._view.theme
        symbol = "minus" if not is_on else "dot" if traffic.arrives else "dot_outline"
        state = _state_text(traffic, self._view.now_ns, is_on=is_on)
        switch, action = self.switches[topic], self._actions[topic]
        switch.show_parts(short_name(topic), symbol)
        colour = theme.text_secondary if is_on and traffic.arrives else theme.text_tertiary
        switch.set_colours(colour, theme.text_tertiary, theme.accent)
        switch.setAccessibleName(f"{topic_name(topic)}: {state}")
        action.setText(f"{topic_name(topic)}\t{state}")
        action.setIcon(line_icon(symbol, colour))
        reason = "" if can_change else "This is a replay: it shows the subscriptions of that time."
        show_tip(switch, reason or state)
        action.setToolTip(reason)
        for control in (switch, action):
            control.setEnabled(can_change)
            control.setChecked(is_on)

    def _toggle(self, topic: Topic, is_on: bool) -> None:
        source = self._view.source
        if isinstance(source, Monitor):
            source.subscribe(source.topics | {topic} if is_on else source.topics - {topic})
            self._redraw()

    def _redraw(self) -> None:
        self._drawn = ()
        theme = self._view.theme
        self._title.set_colours(theme.text_tertiary, theme.text_tertiary, theme.accent)
        self.refresh()


def topic_traffic(observers: tuple[ObserverState, ...]) -> Mapping[Topic, TopicTraffic]:
    """Return what arrives of each topic."""
    live = [observer for observer in observers if observer.phase in (Phase.LIVE, Phase.POLLING)]
    return {topic: _traffic_of(topic, observers, live) for topic in Topic}


def _traffic_of(topic: Topic, observers: tuple[ObserverState, ...], live: list[ObserverState]) -> TopicTraffic:
    seen = [observer.topics[topic] for observer in observers]
    times_ns = [one.last_seen_ns for one in seen if one.last_seen_ns is not None]
    # Some gateways never push a topic, but report the same data in a status or over REST.
    times_ns += [one.received_ns for observer in observers if (one := _reported(topic, observer)) is not None]
    arrives = any(
        (observer.topics[topic].is_confirmed and observer.topics[topic].count) or _reported(topic, observer) is not None
        for observer in live
    )
    return TopicTraffic(arrives, sum(one.rate_hz for one in seen), max(times_ns, default=None))


def _reported(topic: Topic, observer: ObserverState) -> Observation | None:
    """Return the last observation with data of a topic, None if there is none."""
    report = observer.report
    found: Sourced[Any] | None = {
        Topic.STATUS: report.status,
        Topic.LATENCY: report.latency,
        Topic.UPTIME: report.uptime,
        Topic.SNAPSHOT: report.snapshot,
        Topic.CUSTOM_METRICS: report.metrics,
    }.get(topic)
    return None if found is None else found.observation


def _requested(observers: tuple[ObserverState, ...]) -> frozenset[Topic]:
    return frozenset(topic for topic in Topic if any(observer.topics[topic].requested for observer in observers))


def _state_text(traffic: TopicTraffic, now_ns: int, *, is_on: bool) -> str:
    if not is_on:
        return "off"
    if traffic.last_seen_ns is None:
        return "no messages yet"
    if traffic.arrives and traffic.rate_hz:
        return rate_text(traffic.rate_hz)
    return f"last {age_text(now_ns - traffic.last_seen_ns)} ago"


def topic_name(topic: Topic) -> str:
    """Return the name of a topic for the user."""
    return {
        Topic.STATUS: "Status",
        Topic.LATENCY: "Latency",
        Topic.UPTIME: "Uptime",
        Topic.SNAPSHOT: "Snapshots",
        Topic.CUSTOM_METRICS: "Custom metrics",
        Topic.STATE_CHANGES: "State changes",
        Topic.PEER_CHANGES: "Peer changes",
    }[topic]


def short_name(topic: Topic) -> str:
    """Return the name for a switch in a row."""
    return {
        Topic.CUSTOM_METRICS: "Metrics",
        Topic.STATE_CHANGES: "States",
        Topic.PEER_CHANGES: "Peers",
    }.get(topic) or topic_name(topic)
