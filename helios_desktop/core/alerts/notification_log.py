"""What was delivered to each channel, and what is still due. Pure: `Notifier` stores and delivers it.

Like Alertmanager's notification log, it only moves forward. So the logs of several gateways can be merged in any order.
"""

from collections.abc import Collection, Iterable, Mapping
from itertools import count
from typing import Annotated, Final, NamedTuple

from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert, AlertKey, AlertProblem
from helios_desktop.core.alerts.channels import AlertChannel, Notification
from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.monitor.clock import shifted
from helios_protocol.timestamps import NS, EpochNs

MAX_ENTRIES: Final = 1_000
"""If a channel fails for longer than it takes to have this many alerts, the oldest resolved ones are dropped."""
KEPT_ENTRIES: Final = 20
"""This many finished entries are kept, so that a gateway with an older log does not send them again."""
REPEAT_NS: Final = 3_600 * NS
"""An alert about the monitor itself is repeated this often. While it lasts, silence does not mean that all is well."""


class Stage(NamedTuple):
    """How far an alert has come. A later stage compares as greater."""

    is_resolved: bool
    severity: Severity
    repeat: int


_NOTHING: Final = Stage(is_resolved=False, severity=Severity.INFO, repeat=-1)
_MAX_COUNT: Final = 2**62 - 1
"""This is the limit of the counters in the log, which other recorders can write to.

An odd number of votes means that an alert is over. Votes stop rising at this limit, so the limit is odd: otherwise
a forged entry with the highest number would keep its alert open for ever.
"""
_Count = Annotated[int, Meta(ge=0, le=_MAX_COUNT)]


class SentAlert(Struct, frozen=True):
    """One alert, from its first notification until its end was delivered.

    Attributes:
        kind: The `Alert.kind`.
        subject: The `Alert.subject`.
        active: The latest notification that says that the alert is active.
        resolved: The notification of the end; None while the alert is active.
        delivered: The channels that were set while the alert was active, with the stage that each has received.
        votes: Rises to an odd number if a recorder proposes the end, and to an even number if one objects.
        end_number: A sequence number that orders the resolved alerts, since the recorders' clocks can differ.
        over: The troubles of `active` that a recorder has seen to be over.
    """

    kind: AlertKind
    subject: str
    active: Notification
    resolved: Notification | None = None
    delivered: Mapping[AlertChannel, Stage] = {}
    votes: _Count = 0
    end_number: _Count = 0
    over: frozenset[str] = frozenset()

    @property
    def key(self) -> AlertKey:
        """The kind and the subject of the alert's condition, as in `Alert.key`."""
        return self.kind, self.subject

    @property
    def objections(self) -> int:
        """How many times a recorder proposed to resolve this alert and the proposal was rejected (see `votes`)."""
        return self.votes // 2

    def announcement(self, trouble: AlertProblem, taken: Collection[str] = ()) -> str:
        """Return the name in the log for trouble that a recorder has just found, such as `outage 2`.

        The log numbers the occurrences, because a recorder may not have seen the earlier ones.

        Args:
            trouble: The trouble. If its `occurrence` is 0, its name is returned without a number.
            taken: The names that this recorder has used for earlier occurrences.

        Returns:
            The latest announced name of the trouble. If that name is in `over` or `taken`, the name with the next
            number.
        """
        if not trouble.occurrence:
            return trouble.name

        names = (f"{trouble.name} {number}" for number in count(1))
        latest = next(names)
        while (following := next(names)) in self.active.troubles:
            latest = following

        has_ended = latest in self.over or latest in taken
        return following if has_ended and latest in self.active.troubles else latest

    def due(self, channel: AlertChannel) -> Notification | None:
        """Return the next notification for the channel; None if the channel is up to date, or not in `delivered`.

        An alert that is already resolved is still sent as active first.
        """
        stage = self.delivered.get(channel)
        if stage is None:
            return None
        for notification in (self.active, self.resolved):
            if notification is not None and _stage(notification) > stage:
                return notification
        return None

    def due_end(self, channel: AlertChannel) -> Notification | None:
        """Return the notification of the end, if the channel has received the alert but not its end; otherwise None."""
        stage = self.delivered.get(channel, _NOTHING)
        return None if stage == _NOTHING or stage.is_resolved else self.resolved


NotificationLog = Annotated[dict[str, SentAlert], Meta(max_length=MAX_ENTRIES)]
"""The sent alerts by id, oldest first."""


def _stage(notification: Notification) -> Stage:
    return Stage(notification.until_ns is not None, notification.severity, notification.repeat)


def opened(log: NotificationLog, alert: Alert, cluster: str, environment: str) -> SentAlert:
    """Return the entry for a new alert. Nothing is due until `with_channels` adds channels.

    Args:
        log: The existing entries, only read to choose an unused id.
        alert: The new alert.
        cluster: The cluster's name.
        environment: The cluster's label, such as PROD; "" for none.
    """
    first_id = "-".join(filter(None, (cluster, alert.kind, alert.subject, str(alert.since_ns // NS))))
    alert_id = first_id
    times = 1
    while alert_id in log:  # a crash loop, for example, is dated back to an earlier incident
        times += 1
        alert_id = f"{first_id}-{times}"
    notification = Notification(cluster, environment, alert_id, alert.severity, alert.text, alert.since_ns)
    entry = SentAlert(alert.kind, alert.subject, notification)
    troubles = frozenset(map(entry.announcement, alert.troubles))
    return replace(entry, active=replace(notification, nodes=frozenset(alert.nodes), troubles=troubles))


def continued(entry: SentAlert, alert: Alert, now_ns: EpochNs, troubles: frozenset[str] = frozenset()) -> SentAlert:
    """Return the updated notification log entry of an alert that is still active.

    Another notification becomes due if the severity has risen, it is time for a reminder, or `troubles` has
    a new name. Otherwise the entry is unchanged.

    Args:
        entry: The alert's entry so far.
        alert: The alert as of this check.
        now_ns: The time of the check. Alerts about the monitor itself get a reminder every `REPEAT_NS`.
        troubles: The names of the alert's separate problems, such as "outage 2", from
            `SentAlert.announcement`.
    """
    active = entry.active
    nodes = entry.active.nodes.union(alert.nodes)
    reminders = 0 if alert.kind == "incident" else (now_ns - active.since_ns) // REPEAT_NS
    repeat = max(active.repeat + (not troubles <= active.troubles), reminders)
    if alert.severity > active.severity or repeat > active.repeat:
        severity = max(alert.severity, active.severity)
        active = replace(
            active,
            text=alert.text,
            severity=severity,
            repeat=repeat,
            nodes=nodes,
            troubles=active.troubles | troubles,
        )
    return replace(entry, active=active)


def with_channels(entry: SentAlert, channels: Iterable[AlertChannel]) -> SentAlert:
    """Return the entry with these channels added. New ones count as not notified yet; others are unchanged."""
    return replace(entry, delivered={**dict.fromkeys(channels, _NOTHING), **entry.delivered})


def with_vote(entry: SentAlert, *, is_over: bool) -> SentAlert:
    """Return the entry with this recorder's vote on ending the alert, for other recorders that share the log.

    Args:
        entry: The entry of an active alert. The vote changes only `votes`, and does not resolve the alert.
        is_over: True proposes the end. False objects to a pending proposal, and does nothing without one.
    """
    return entry if entry.votes % 2 == is_over else replace(entry, votes=min(entry.votes + 1, _MAX_COUNT))


def numbered(entry: SentAlert, log: NotificationLog) -> SentAlert:
    """Return a resolved entry with an `end_number` after all in `log`, or an active entry unchanged.

    Call this when an alert ends. `log` must not be empty, and is not modified.
    """
    if entry.resolved is None:
        return entry
    return replace(entry, end_number=min(1 + max(other.end_number for other in log.values()), _MAX_COUNT))


def ended(entry: SentAlert, text: str, until_ns: EpochNs, *, is_end_seen: bool = True) -> SentAlert:
    """Return the entry with the notification of the alert's end.

    Args:
        entry: The entry of the active alert.
        text: The alert's final sentence, without the cluster's name, such as "n1 was stopped for 20 s."
        until_ns: When the condition ended. A time before its start is raised to the start.
        is_end_seen: False if the condition ended unobserved at some time before `until_ns`.
    """
    until_ns = max(until_ns, entry.active.since_ns)  # the clock can have been set back
    return replace(entry, resolved=replace(entry.active, text=text, until_ns=until_ns, is_end_seen=is_end_seen))


def moved(entry: SentAlert, by_ns: int) -> SentAlert:
    """Return the entry with `by_ns` added to its times, to follow a correction of the clock.

    The id stays. A negative shift is limited so that no time lies before the epoch.
    """
    return shifted(entry, max(by_ns, -entry.active.since_ns))


def with_delivery(entry: SentAlert, channel: AlertChannel, notification: Notification) -> SentAlert:
    """Return a copy of `entry` whose `delivered` records that `channel` has accepted `notification`.

    If a later notification was already delivered there, that record stays. Notifications are ordered by
    whether the alert is resolved, then by severity, then by `repeat`.
    """
    stage = max(_stage(notification), entry.delivered.get(channel, _NOTHING))
    return replace(entry, delivered={**entry.delivered, channel: stage})


def merged(own: NotificationLog, other: NotificationLog) -> NotificationLog:
    """Return the union of two notification logs, without modifying them.

    An alert that is in both gets one entry, with the furthest progress of its notifications and deliveries.
    """
    return own | {key: _merged(own[key], entry) if key in own else entry for key, entry in other.items()}


def _merged(alert: SentAlert, other: SentAlert) -> SentAlert:
    def order(notification: Notification) -> tuple[Stage, bool, int, str, list[str]]:
        earliness = -(notification.until_ns or 0)
        return (
            _stage(notification),
            notification.is_end_seen,
            earliness,
            notification.text,
            [*sorted(notification.nodes), "", *sorted(notification.troubles)],
        )

    return replace(
        alert,
        active=max(alert.active, other.active, key=order),
        resolved=max(filter(None, (alert.resolved, other.resolved)), key=order, default=None),
        votes=max(alert.votes, other.votes),
        end_number=max(alert.end_number, other.end_number),
        over=alert.over | other.over,
        delivered={
            channel: max(alert.delivered.get(channel, _NOTHING), other.delivered.get(channel, _NOTHING))
            for channel in {*alert.delivered, *other.delivered}
        },
    )


def pruned(log: NotificationLog, channels: Collection[AlertChannel]) -> tuple[NotificationLog, int]:
    """Drop the finished entries beyond `KEPT_ENTRIES`, and any entries beyond `MAX_ENTRIES`.

    Args:
        log: The log, which is not modified.
        channels: The channels that are set. A resolved entry is finished if nothing is due at any of them.

    Returns:
        The remaining log, oldest first, and how many unfinished entries had to be dropped.
    """
    entries = sorted(log.items(), key=lambda item: (item[1].active.since_ns, item[0]))
    ends = sorted((entry.end_number, entry.resolved.until_ns or 0, key) for key, entry in entries if entry.resolved)
    due = [key for *_order, key in ends if any(map(log[key].due, channels))]
    finished = [key for *_order, key in ends if not any(map(log[key].due, channels))]
    active = [key for key, entry in entries if entry.resolved is None]

    excess = max(len(finished) - KEPT_ENTRIES, len(entries) - MAX_ENTRIES, 0)
    dropped = set([*finished, *due, *active][:excess])
    remaining_log = {key: entry for key, entry in entries if key not in dropped}
    return remaining_log, max(0, excess - len(finished))
