"""The *Subscriptions* button in the top bar, and its popover with a switch per topic."""

from functools import partial
from typing import Any, Final

from PySide6.QtCore import QPoint, QSize, Qt, QTimer
from PySide6.QtGui import QHideEvent, QKeyEvent
from PySide6.QtWidgets import QFrame

from helios_desktop.core.cluster.ingest.subscriptions import off_since_ns
from helios_desktop.core.cluster.state import ClusterState, ObserverState
from helios_desktop.core.model.formatting import TimeStyle, amount_text, clock_style, minute_text, rough_age_text
from helios_desktop.core.model.member_report import Sourced
from helios_desktop.core.model.text_utils import plural
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.qt.commands.actions import Action, ActionContext, MenuSection, needs_connection
from helios_desktop.qt.style.dimensions import scaled
from helios_desktop.qt.style.style_sheet import BODY, GAP, PAD, SMALL
from helios_desktop.qt.style.theme import ui_font
from helios_desktop.qt.view_context import ViewContext
from helios_desktop.qt.widgets.buttons import ToolButton
from helios_desktop.qt.widgets.fields import Switch
from helios_desktop.qt.widgets.labels import make_label, make_note, make_rule, show_kind, show_text
from helios_desktop.qt.widgets.layouts import hbox, vbox
from helios_desktop.qt.widgets.painting import MEDIUM, SEMIBOLD
from helios_protocol.message_types import PERIODIC_TYPES, SUBSCRIPTIONS, types_of
from helios_protocol.timestamps import DAY_NS, EpochNs
from helios_protocol.topics import ALL_TOPICS, Topic

_SYNONYMS: Final = "subscriptions subscribe unsubscribe topics toggles"
_RELAYED: Final = "A recorder forwards everything it sees, so nothing can be turned off here."
_LABEL_FROM_PX: Final = 1_000
"""Minimum window width for the button's text label. Narrower windows show an icon."""
_UPDATE_MS: Final = 1_000


class TopicSwitch(Switch):
    """Subscription switch for one topic, with its name and description.

    The caller must connect the switch's signals to change the subscription.

    Attributes:
        traffic: The text last passed to `show_traffic`, such as `12 per minute`.
    """

    def __init__(self, topic: Topic) -> None:
        super().__init__()
        self._subscription = SUBSCRIPTIONS[topic]
        self.traffic = ""
        self._traffic = make_label()

        name = make_label(self._subscription.name, font=ui_font(BODY, MEDIUM))
        contents = make_label(self._subscription.contents, kind="faint", font=ui_font(SMALL))
        margins = super().sizeHint().width() + PAD, 6, 0, 6
        self._row = hbox(vbox(name, contents), None, self._traffic, gap=PAD, margins=margins)
        self.setLayout(self._row)
        self.setAccessibleName(self._subscription.name)
        self.setCursor(Qt.CursorShape.PointingHandCursor)

    def show_traffic(self, traffic: str) -> None:
        """Show the traffic status, such as `12 per minute` or `off`, at the right end of the row."""
        if traffic != self.traffic:
            self.traffic = traffic
            self.setAccessibleDescription(f"{self._subscription.contents}: {traffic}")
            show_text(self._traffic, traffic)
            show_kind(self._traffic, "" if traffic[:1].isdigit() else "faint")

    def sizeHint(self) -> QSize:
        """Return the size of the whole row."""
        return self._row.sizeHint()


class SubscriptionsPopover(QFrame):
    """Popover with one switch per topic. Changes apply immediately; Escape or a click outside closes it."""

    def __init__(self, view: ViewContext, button: "SubscriptionsButton") -> None:
        super().__init__(button.window(), Qt.WindowType.Popup)
        self._view = view
        self._button = button
        self.heading = make_label("", font=ui_font(weight=SEMIBOLD))
        self.all = ToolButton("All", kind="filled")
        self.none = ToolButton("None", kind="filled")
        self.switches = {topic: TopicSwitch(topic) for topic in SUBSCRIPTIONS}
        self.note = make_note()
        self._timer = QTimer(self, interval=_UPDATE_MS)
        self._build()

    def refresh(self) -> None:
        """Show the current subscriptions, even if a past time is selected."""
        monitor = self._button.monitor
        if monitor is None:
            self.hide()
            return

        state = monitor.state
        can_change = not monitor.is_relayed
        show_text(self.heading, f"Messages from {plural(len(state.active_observers), 'gateway')}")
        show_text(self.note, "Messages that you turn off are not received or recorded." if can_change else _RELAYED)
        for button in (self.all, self.none):
            button.setVisible(can_change)

        for topic, switch in self.switches.items():
            is_on = topic in self._button.topics
            switch.setEnabled(can_change)
            switch.setChecked(is_on)
            if is_on:
                switch.show_traffic(traffic_text(state, topic, monitor.now_ns()))
            else:
                switch.show_traffic(_off_text(off_since_ns(state, topic), monitor.now_ns(), self._view.times))

    def open(self) -> None:
        """Show the popover below the button, right-aligned with it."""
        button = self._button
        self.refresh()

        width = self.sizeHint().width() + self.fontMetrics().horizontalAdvance("since 00:00")  # labels may grow
        self.resize(width, self.heightForWidth(width))
        corner = button.mapToGlobal(QPoint(button.width() - self.width(), button.height() + 4))
        self.move(max(button.screen().availableGeometry().left(), corner.x()), corner.y())

        self.show()
        self._timer.start()
        self.switches[Topic.STATUS].setFocus()

    def hideEvent(self, event: QHideEvent) -> None:
        """Stop updating the rates."""
        super().hideEvent(event)
        self._timer.stop()

    def keyPressEvent(self, event: QKeyEvent) -> None:
        """Click the focused control on Enter, as the main window does."""
        focus_widget = self.focusWidget()
        if event.key() in (Qt.Key.Key_Return, Qt.Key.Key_Enter) and isinstance(focus_widget, ToolButton | Switch):
            focus_widget.click()
        else:
            super().keyPressEvent(event)

    def _subscribe(self, topics: frozenset[Topic], is_on: bool) -> None:
        self._view.subscribe(topics, is_on=is_on)
        self._button.refresh()
        self.refresh()

    def _build(self) -> None:
        self.setProperty("kind", "dialog")
        self.setAccessibleName("Subscriptions")
        # Without this, clicking the button to close the popover would reopen it.
        self.setAttribute(Qt.WidgetAttribute.WA_NoMouseReplay)
        self._timer.timeout.connect(self.refresh)

        self.all.setAccessibleName("Turn all subscriptions on")
        self.all.clicked.connect(lambda: self._subscribe(ALL_TOPICS, is_on=True))
        self.none.setAccessibleName("Turn all subscriptions off")
        self.none.clicked.connect(lambda: self._subscribe(ALL_TOPICS, is_on=False))
        for topic, switch in self.switches.items():
            switch.clicked.connect(lambda is_on, topic=topic: self._subscribe(frozenset({topic}), is_on))

        head = hbox(self.heading, None, self.all, self.none)
        rows = vbox(*self.switches.values())
        self.setLayout(vbox(head, make_rule(), rows, make_rule(), self.note, gap=GAP, margins=(PAD, GAP, PAD, PAD)))


class SubscriptionsButton(ToolButton):
    """Button that shows the number of subscribed topics. Hidden for recordings and sources without topics."""

    def __init__(self, view: ViewContext) -> None:
        super().__init__("Subscriptions", kind="filled", opens=True)
        self._view = view
        self._popover: SubscriptionsPopover | None = None
        self.clicked.connect(self.open)
        view.subscriptions_requested.connect(self.open)

    @property
    def monitor(self) -> Monitor | None:
        """The displayed cluster's live monitor.

        None if no live cluster is displayed, or if any of its servers lacks subscription support.
        """
        source = self._view.live
        if source is None:
            return None
        observers = source.state.observers.values()
        if observers and all(observer.capabilities.has_topics for observer in observers):
            return source
        return None

    @property
    def topics(self) -> frozenset[Topic]:
        """The topics that the monitor is subscribed to.

        Contains every topic if subscriptions do not apply, such as for a recording or for data relayed by a recorder.
        """
        monitor = self.monitor
        return ALL_TOPICS if monitor is None or monitor.is_relayed else monitor.topics

    @property
    def popover(self) -> SubscriptionsPopover:
        """The topic popover, created lazily to speed up startup."""
        if self._popover is None:
            self._popover = SubscriptionsPopover(self._view, self)
        return self._popover

    def refresh(self) -> None:
        """Show the number of subscribed topics, or hide the button if the source does not support subscriptions.

        Call it when the shown cluster, its subscriptions or the window's width may have changed. In a narrow window, an
        icon replaces the label, and the count is omitted while all topics are subscribed.
        """
        count = f"{len(self.topics)} of {len(Topic)}"
        self.setVisible(self.monitor is not None)
        if self.window().width() >= scaled(_LABEL_FROM_PX):
            self.show_parts(f"Subscriptions  {count}", "")
        else:
            self.show_parts("" if self.topics == ALL_TOPICS else count, "switch")
        self.setAccessibleName(f"Subscriptions, {count}")

    def open(self) -> None:
        """Open the popover."""
        if self.monitor is not None:
            self.popover.open()

    def create_actions(self) -> tuple[Action, ...]:
        """Return the action that opens the popover, and one action per topic that toggles its subscription."""
        place = MenuSection.SUBSCRIPTIONS
        switches = (
            Action(
                f"subscriptions.{topic.value}",
                f"{subscription.name} subscription",
                partial(self._toggle, topic),
                place,
                tip=subscription.contents,
                needs=self._needs_switches,
                is_on=partial(self._is_on, topic),
                synonyms=f"{_SYNONYMS} peers" if topic is Topic.PEER_CHANGES else _SYNONYMS,
            )
            for topic, subscription in SUBSCRIPTIONS.items()
        )
        show = Action("subscriptions.show", "&Subscriptions…", self.open, place, needs=self._needs_topics)
        return (show, *switches)

    def _is_on(self, topic: Topic) -> bool:
        return topic in self.topics

    def _toggle(self, topic: Topic) -> None:
        self._view.subscribe({topic}, is_on=not self._is_on(topic))
        self.refresh()

    def _needs_topics(self, context: ActionContext) -> str:
        if reason := needs_connection(context):
            return reason
        return "" if self.monitor else "Only Helios gateways have subscriptions."

    def _needs_switches(self, context: ActionContext) -> str:
        if reason := self._needs_topics(context):
            return reason
        monitor = self.monitor
        return _RELAYED if monitor is not None and monitor.is_relayed else ""


def traffic_text(state: ClusterState, topic: Topic, now_ns: EpochNs) -> str:
    """Format a periodic topic's message rate across all gateways, such as `12 per minute`.

    If the topic is not periodic or its rate is zero, return the time since its last message, or `no messages yet`.
    """
    observers = state.active_observers
    rate_hz = sum(observer.traffic.topics[topic].rate_hz for observer in observers)
    if rate_hz and types_of(topic) & PERIODIC_TYPES:
        return f"{amount_text(round(60 * rate_hz))} per minute"

    last_ns = max((_last_ns(topic, observer) for observer in observers), default=0)
    return f"last {rough_age_text(now_ns - last_ns)} ago" if last_ns else "no messages yet"


def _last_ns(topic: Topic, observer: ObserverState) -> int:
    """Return the time of a topic's most recent data, or 0 if there has been none."""
    if last_seen_ns := observer.traffic.topics[topic].last_seen_ns:
        return last_seen_ns

    # Some gateways never push a topic, but report the same data in a status or over REST.
    report = observer.report
    data_by_topic: dict[Topic, Sourced[Any] | None] = {
        Topic.STATUS: report.status,
        Topic.LATENCY: report.latency,
        Topic.UPTIME: report.uptime,
        Topic.SNAPSHOT: report.snapshot,
        Topic.CUSTOM_METRICS: report.metrics,
    }
    data = data_by_topic.get(topic)
    return 0 if data is None else data.at_ns


def _off_text(since_ns: int | None, now_ns: int, times: TimeStyle) -> str:
    if since_ns is None:
        return "off"
    has_day = now_ns - since_ns >= DAY_NS
    return f"off since {minute_text(since_ns, clock_style(times), with_day=has_day)}"
