"""Turn leader changes, latency spikes and server errors into one alert for each burst of events. Performs no I/O.

Only events that arrive while their kind is chosen start a burst, so history never raises an alert. A burst outlives its
process through the notification log: the next run, or another recorder, continues from the entry and its count.
"""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

from helios_desktop.core.alerts.alert import Alert, AlertKey, Condition, ConditionReport, EndedCondition
from helios_desktop.core.cluster.ingest.coverage import has_just_launched
from helios_desktop.core.cluster.ingest.staleness import current_latency
from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event import Event, LatencyRise, LeaderChange, sanitize_line, summary
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.text.formatting import age_text
from helios_desktop.core.text.sentences import as_sentence, plural
from helios_protocol.messages import ServerError
from helios_protocol.timestamps import NS, DurationNs, EpochNs
from helios_protocol.topics import Topic

QUIET_NS: Final = 300 * NS
"""Time of unbroken observation without another event of the same kind, after which a burst is over."""
BURST_NOUNS: Final[Mapping[AlertKind, str]] = {
    "leader_change": "leader change",
    "latency_spike": "latency spike",
    "server_error": "server error",
}


def burst_kind(event: Event) -> AlertKind | None:
    """Return the kind of burst in which an event counts, or None."""
    body = event.body
    if event.completes is not None:
        return None
    if isinstance(body, LeaderChange) and not event.names_initial_leader:
        return "leader_change"
    if isinstance(body, LatencyRise) and body.until_ns is None and body.since_ns == event.at_ns:
        return "latency_spike"
    # A stopped node is an incident, and dropped messages are a gap.
    if isinstance(body, ServerError) and not body.node_stopped and body.lost is None:
        return "server_error"
    return None


class LoggedAlert(NamedTuple):
    """An unresolved alert in the notification log, which may stem from an earlier run or another recorder."""

    alert_id: str
    since_ns: EpochNs
    event_count: int


@dataclass
class _Burst:
    """Events of one kind that follow each other within `QUIET_NS`.

    Attributes:
        last_text: The summary of the last event that this process saw, or "".
        place: A phrase like " on n1" if that summary does not name its node, or "".
        observer: The server that reported that event.
        seen_count: The number of events that this process saw.
        earlier_count: The number of events before this process began to watch.
        logged_count: The count in the notification log. Another recorder may have seen more.
        alert_id: The ID of the burst's entry in the notification log, or "".
    """

    since_ns: EpochNs
    quiet_ns: DurationNs = 0
    last_text: str = ""
    place: str = ""
    observer: str = ""
    seen_count: int = 0
    earlier_count: int = 0
    logged_count: int = 0
    alert_id: str = ""

    @property
    def count(self) -> int:
        return max(self.earlier_count + self.seen_count, self.logged_count)

    def describe(self, noun: str, ending: str = "") -> str:
        """Return a text like `3 leader changes. The last: n1 → n2, term 7.`, with `ending` after the count."""
        if self.count == 1 and self.last_text and not ending:
            is_named = noun == BURST_NOUNS["latency_spike"]  # a spike's summary begins with the noun
            return as_sentence(self.last_text if is_named else f"{noun}{self.place}: {self.last_text}")

        count = plural(self.count, noun)
        text = f"At least {count}{ending}." if self.earlier_count else f"{count}{ending}."
        if not self.last_text:
            return text
        return f"{text} {as_sentence(f'The last{self.place}: {self.last_text}')}"


class BurstWatch:
    """Tracker of a cluster's bursts. Call `add` for each observation, and `check` and `drop_resolved` for each check.

    Args:
        is_chosen: Returns whether the user wants alerts of a kind.
    """

    def __init__(self, is_chosen: Callable[[AlertKind], bool]) -> None:
        self._is_chosen = is_chosen
        self._bursts: dict[AlertKind, _Burst] = {}
        self._finished_ids: dict[AlertKind, str] = {}
        self._started_ns: EpochNs = 0
        self._checked_ns: EpochNs = 0

    @property
    def counts(self) -> dict[AlertKind, int]:
        """The number of events in each burst."""
        return {kind: burst.count for kind, burst in self._bursts.items()}

    def is_inherited(self, kind: AlertKind) -> bool:
        """Return whether there is a burst of this kind that was announced before this process began to watch."""
        return kind in self._bursts and self._bursts[kind].earlier_count > 0

    def shift(self, by_ns: DurationNs) -> None:
        """Shift all timestamps after a clock adjustment."""
        self._started_ns += by_ns
        self._checked_ns += by_ns
        for burst in self._bursts.values():
            burst.since_ns += by_ns

    def add(self, events: Iterable[Event], state: ClusterState) -> None:
        """Start or extend a burst for each event of a chosen kind. `state` is the state after the events."""
        for event in events:
            kind = burst_kind(event)
            if kind is None or not self._is_chosen(kind) or state.is_other_cluster:
                continue
            if event.is_unmonitored and event.follows_gap and has_just_launched(state):
                continue  # it happened between two runs

            burst = self._bursts.setdefault(kind, _Burst(event.at_ns))
            burst.seen_count += 1
            burst.quiet_ns = 0
            burst.last_text = summary(event)
            if kind == "server_error":  # the other summaries name their nodes
                burst.place = f" on {sanitize_line(event.node or event.observer)}"
            burst.observer = event.observer

    def check(self, state: ClusterState, entries: Mapping[AlertKind, LoggedAlert]) -> ConditionReport:
        """Return a condition for each ongoing burst, and the end of each burst that is over.

        Args:
            state: The state after a tick.
            entries: The bursts that are unresolved in the notification log.
        """
        passed_ns = state.now_ns - self._checked_ns
        self._checked_ns = state.now_ns
        self._started_ns = self._started_ns or state.now_ns
        self._follow_log(entries)

        conditions = []
        ended: dict[AlertKey, EndedCondition] = {}
        for kind, burst in list(self._bursts.items()):
            noun = BURST_NOUNS[kind]
            if burst.quiet_ns < QUIET_NS:
                is_quiet = 0 <= passed_ns <= STALE_AFTER_NS and _is_seen_quiet(kind, burst, state)
                burst.quiet_ns = burst.quiet_ns + passed_ns if is_quiet else 0

            if not self._is_chosen(kind):
                text = f"{burst.describe(noun)} Alerts about {noun}s were turned off."
                ended[kind, ""] = EndedCondition(text, state.now_ns, is_end_seen=False, is_withdrawn=True)
                self._finish(kind)
            elif burst.quiet_ns < QUIET_NS:
                conditions.append(Condition(kind, "", burst.describe(noun), Severity.WARNING, burst.since_ns))
            else:  # until the alert is resolved, another event continues the count
                text = burst.describe(noun, f", then none for {age_text(QUIET_NS)}")
                ended[kind, ""] = EndedCondition(text, state.now_ns)
        return ConditionReport(tuple(conditions), ended=ended)

    def drop_resolved(self, changed: Iterable[Alert]) -> None:
        """Forget the bursts whose alerts a check has resolved, so that the next event starts a new count."""
        for alert in changed:
            if alert.until_ns is not None and alert.kind in self._bursts:
                self._finish(alert.kind)

    def _follow_log(self, entries: Mapping[AlertKind, LoggedAlert]) -> None:
        """Continue the bursts that an earlier run or another recorder has announced, and drop those it has resolved."""
        for kind, burst in list(self._bursts.items()):
            if burst.alert_id and (kind not in entries or entries[kind].alert_id != burst.alert_id):
                self._finish(kind)

        for kind, entry in entries.items():
            if entry.alert_id == self._finished_ids.get(kind) or not self._is_chosen(kind):
                continue
            since_ns = entry.since_ns
            is_own = kind in self._bursts and self._bursts[kind].since_ns == since_ns
            burst = self._bursts.setdefault(kind, _Burst(since_ns))
            burst.logged_count = max(1, entry.event_count)
            if not (burst.alert_id or is_own) and since_ns < self._started_ns:
                burst.earlier_count = burst.logged_count
            burst.alert_id = entry.alert_id

    def _finish(self, kind: AlertKind) -> None:
        self._finished_ids[kind] = self._bursts.pop(kind).alert_id


def _is_seen_quiet(kind: AlertKind, burst: _Burst, state: ClusterState) -> bool:
    """Return whether another event of this kind would be seen now, and none is ongoing."""
    observers = state.active_observers
    reporting = [observer for observer in observers if not observer.freshness.is_stale]
    if not reporting or state.is_other_cluster:
        return False

    if kind == "server_error":
        return not any(observer.name == burst.observer and observer.freshness.is_stale for observer in observers)
    if kind == "latency_spike":
        is_spiking = any(level.rise for observer in observers for level in observer.latency_levels.values())
        subscribed = (observer for observer in reporting if observer.traffic.topics[Topic.LATENCY].requested)
        return not is_spiking and any(current_latency(observer, state.now_ns) for observer in subscribed)
    return True
