"""The filter of the timeline as text, and the switches for the topics of the subscription.

An example of the text: `node:node3 type:leader_change -source:node1 election`.
"""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from msgspec import Struct
from PySide6.QtWidgets import QHBoxLayout, QMenu, QWidget

from helios_desktop.core.cluster.state import ObserverState, Sourced
from helios_desktop.core.model.event_filter import EventFilter, TextMatcher
from helios_desktop.core.model.event_types import EVENT_TYPES, Severity
from helios_desktop.core.model.formatting import age_text, rate_text
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.model.timestamps import NS, format_timestamp, parse_timestamp
from helios_desktop.core.model.topics import Topic, types_of
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.qt.style.icons import line_icon
from helios_desktop.qt.view import ViewContext
from helios_desktop.qt.widgets.flat_button import FlatButton
from helios_desktop.qt.widgets.labels import show_tip
from helios_desktop.qt.wording.connection_text import active_observers

KEYS: Final = ("node", "type", "severity", "source", "topic", "since", "until")
_SEVERITIES: Final = {severity.name.lower(): severity for severity in Severity}
_VALUE: Final = r'(?:"(?:[^"\\]|\\.)*"?|[^\s,"]+)'
_TOKEN: Final = re.compile(
    rf"(?P<not>-?)(?P<key>{'|'.join(KEYS)}):(?P<values>(?:{_VALUE}|,)*)(?!\S)"
    r"|/(?P<pattern>(?:[^/\\]|\\.)+)/(?!\S)"
    r'|"(?P<quoted>(?:[^"\\]|\\.)*)"?(?!\S)'
    r"|(?P<word>\S+)",
    re.DOTALL,
)
_VALUES: Final = re.compile(_VALUE, re.DOTALL)
_PLAIN: Final = re.compile(r'[^\s,"]+')
_SWITCH_GAP: Final = -4
"""Between switches, whose texts already have a margin."""
_TEXT_PERIOD_S: Final = 5


class FilterTextError(ValueError):
    """A value is unknown or invalid. The message is a sentence for the user."""


def parse_filter(text: str) -> EventFilter:
    """Return what the text selects. Raises `FilterTextError`, and `PatternError` for an invalid regular expression."""
    words: list[str] = []
    pattern = ""
    names: dict[tuple[str, bool], frozenset[str]] = {}
    times: dict[str, int] = {}
    for token in _TOKEN.finditer(text):
        if token["pattern"] is not None:
            pattern = token["pattern"].replace(r"\/", "/")
        elif token["key"] is None:
            words.append(token["word"] if token["quoted"] is None else _unquoted(f'"{token["quoted"]}"'))
        elif values := [_unquoted(value) for value in _VALUES.findall(token["values"])]:
            key, is_hidden = token["key"], bool(token["not"])
            if key in ("since", "until"):
                times[key] = _time(key, values[0])
                continue
            found = frozenset(values)
            if key == "topic":
                key, found = "type", frozenset().union(*(types_of(_topic(value)) for value in values))
            names[key, is_hidden] = names.get((key, is_hidden), frozenset()) | found
    severities = _severities(names)
    chosen = EventFilter(
        types=names.get(("type", False)),
        hidden_types=names.get(("type", True), frozenset()),
        text=" ".join(" ".join(words).split()),
        severities=severities,
        nodes=names.get(("node", False)),
        hidden_nodes=names.get(("node", True), frozenset()),
        observers=names.get(("source", False)),
        hidden_observers=names.get(("source", True), frozenset()),
        pattern=pattern,
        since_ns=times.get("since"),
        until_ns=times.get("until"),
    )
    TextMatcher(chosen)
    return chosen


def filter_text(chosen: EventFilter) -> str:
    """Return the text that `parse_filter` reads as this filter, "" if it selects everything.

    An empty set of types, severities, nodes or gateways, which selects nothing, cannot be written.
    """
    parts = [
        *_named("node", chosen.nodes, chosen.hidden_nodes),
        *_typed(chosen.types, ""),
        *_typed(chosen.hidden_types, "-"),
    ]
    if chosen.severities:
        parts.append("severity:" + ",".join(severity.name.lower() for severity in sorted(chosen.severities)))
    parts += _named("source", chosen.observers, chosen.hidden_observers)
    for key, at_ns in (("since", chosen.since_ns), ("until", chosen.until_ns)):
        if at_ns is not None:
            digits = next(digits for digits in (0, 3, 6, 9) if at_ns % 10 ** (9 - digits) == 0)
            parts.append(f"{key}:{format_timestamp(at_ns, digits)}")
    parts += [word if _is_plain_word(word) else _quoted(word) for word in chosen.text.split()]
    if chosen.pattern:
        parts.append("/" + re.sub(r"\\.|/", lambda found: r"\/" if found[0] == "/" else found[0], chosen.pattern) + "/")
    return " ".join(parts)


def completions(text: str, values: Mapping[str, Iterable[str]]) -> Sequence[str]:
    """Return whole texts that continue the last word: a key, or after its colon one of its `values`."""
    before, space, last = text.rpartition(" ")
    sign, word = ("-", last[1:]) if last.startswith("-") else ("", last)
    key, colon, typed = word.partition(":")
    if not colon:
        return [f"{before}{space}{sign}{name}:" for name in KEYS if word and name.startswith(word)]
    listed, comma, part = typed.rpartition(",")
    start = f"{before}{space}{sign}{key}:{listed}{comma}"
    known: Mapping[str, Iterable[str]] = {"type": EVENT_TYPES, "severity": _SEVERITIES, "topic": Topic, **values}
    return [
        start + _value(name)
        for name in sorted(known.get(key, ()))
        if name.lower().startswith(part.lower()) and name != part
    ]


def _named(key: str, names: frozenset[str] | None, hidden: frozenset[str]) -> list[str]:
    return [f"{sign}{key}:{_list(some)}" for sign, some in (("", names), ("-", hidden)) if some]


def _typed(types: frozenset[str] | None, sign: str) -> list[str]:
    if not types:
        return []
    topic = next((topic for topic in Topic if types_of(topic) == types), None)
    return [f"{sign}type:{_list(types)}" if topic is None else f"{sign}topic:{topic.value}"]


def _list(names: frozenset[str]) -> str:
    return ",".join(map(_value, sorted(names)))


def _value(name: str) -> str:
    return name if _PLAIN.fullmatch(name) else _quoted(name)


def _quoted(text: str) -> str:
    return '"' + re.sub(r'["\\]', lambda found: "\\" + found[0], text) + '"'


def _unquoted(value: str) -> str:
    if not value.startswith('"'):
        return value
    return re.sub(r"\\(.)", r"\1", value[1:].removesuffix('"') if len(value) > 1 else "", flags=re.DOTALL)


def _is_plain_word(word: str) -> bool:
    token = _TOKEN.fullmatch(word)
    return token is not None and token["word"] == word


def _severities(names: Mapping[tuple[str, bool], frozenset[str]]) -> frozenset[Severity] | None:
    wanted, hidden = (names.get(("severity", is_hidden)) for is_hidden in (False, True))
    if wanted is None and hidden is None:
        return None
    selected = frozenset(Severity) if wanted is None else frozenset(map(_severity, wanted))
    return selected - frozenset(map(_severity, hidden or ()))


def _severity(name: str) -> Severity:
    found = [severity for known, severity in _SEVERITIES.items() if known.startswith(name.lower())]
    if not found:
        raise _unknown("severity", name, _SEVERITIES)
    return found[0]


def _topic(name: str) -> Topic:
    found = [topic for topic in Topic if topic.value.startswith(name.lower())]
    if not found:
        raise _unknown("topic", name, Topic)
    return found[0]


def _unknown(key: str, name: str, known: Iterable[str]) -> FilterTextError:
    return FilterTextError(f"Unknown {key} “{name}”. Known: {', '.join(known)}.")


def _time(key: str, text: str) -> int:
    # A date, or a time without a zone, is in UTC.
    for suffix in ("", "Z", ":00Z", "T00:00:00Z"):
        at_ns = parse_timestamp(text + suffix)
        if at_ns is not None:
            return at_ns
    raise FilterTextError(f"“{key}:” needs a time such as 2026-12-23T03:12:09Z.")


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
        self.arriving: frozenset[Topic] = frozenset()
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
        self._drawn, self.arriving = drawn, arriving
        for topic in Topic:
            self._show(topic, traffic[topic], is_on=topic in topics, can_change=isinstance(source, Monitor))

    def _show(self, topic: Topic, traffic: TopicTraffic, *, is_on: bool, can_change: bool) -> None:
        theme = self._view.theme
        symbol = "minus" if not is_on else "dot" if traffic.arrives else "dot_outline"
        words = _state_text(traffic, self._view.now_ns, is_on=is_on)
        switch, action = self.switches[topic], self._actions[topic]
        switch.show_parts(short_name(topic), symbol)
        ink = theme.text_secondary if is_on and traffic.arrives else theme.text_tertiary
        switch.set_colours(ink, theme.text_tertiary, theme.accent)
        switch.setAccessibleName(f"{topic_name(topic)}: {words}")
        action.setText(f"{topic_name(topic)}\t{words}")
        action.setIcon(line_icon(symbol, ink))
        reason = "" if can_change else "This is a replay: it shows the subscriptions of that time."
        show_tip(switch, reason or words)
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


def _reported(topic: Topic, observer: ObserverState) -> Any:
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
