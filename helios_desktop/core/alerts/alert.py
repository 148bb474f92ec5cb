"""Conditions and alerts. `conditions.py` finds the conditions, and turns them into alerts."""

from typing import NamedTuple

from msgspec import Struct

from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_protocol.timestamps import EpochNs

AlertKey = tuple[AlertKind, str]
"""The kind and the subject of an alert."""


class AlertProblem(NamedTuple):
    """One problem within an alert, such as an outage or a lost member, that merits its own notification.

    Attributes:
        name: Such as `outage` or `lost n1`. All recorders use the same name, and it does not change if the
            cause becomes clearer.
        occurrence: Increases if the problem comes back; 0 if a recurrence needs no notification. It cannot
            be compared between recorders or across restarts, because each run counts separately.
    """

    name: str
    occurrence: int = 0


class Condition(Struct, frozen=True, gc=False):
    """Something that is wrong at one point in time.

    Attributes:
        kind: An incident of the cluster, or the kind of problem that the monitor itself has.
        subject: Distinguishes conditions of one kind: an `Incident.subject`, an observer or a host; "" if there can be
            only one.
        text: One or two sentences.
        severity: With NOTICE, an active alert continues, but no new alert begins.
        since_ns: When the condition began; None if unknown.
        nodes: The members that `text` is about.
        due: The troubles that have lasted long enough for a notification.
        named: All troubles that a notification would mention now, including `due`.
    """

    kind: AlertKind
    subject: str
    text: str
    severity: Severity
    since_ns: EpochNs | None = None
    nodes: tuple[str, ...] = ()
    due: frozenset[AlertProblem] = frozenset()
    named: frozenset[AlertProblem] = frozenset()

    @property
    def key(self) -> AlertKey:
        """The pair `(kind, subject)`, which identifies the condition."""
        return self.kind, self.subject


class Alert(Struct, frozen=True, gc=False):
    """A condition that lasted long enough to be reported. A cluster has one active alert per key at most.

    Attributes:
        number: Rises with each alert of the cluster.
        kind: The `Condition.kind`.
        subject: The `Condition.subject`.
        text: The latest text of the condition.
        severity: The highest severity that the condition has had for long enough.
        since_ns: When the condition began, which can be earlier than the alert.
        after_ns: When the condition was last known to hold. Its end lies between this time and `until_ns`.
        until_ns: When the condition ended; None while the alert is active.
        times: How often the condition has occurred; more than 1 if it came back soon after it had cleared.
        nodes: The members that `text` is about.
        troubles: What was announced so far; see `Urgency`.
        is_end_seen: False if the condition ended unobserved at some time before `until_ns`.
    """

    number: int
    kind: AlertKind
    subject: str
    text: str
    severity: Severity
    since_ns: EpochNs
    after_ns: EpochNs
    until_ns: EpochNs | None = None
    times: int = 1
    nodes: tuple[str, ...] = ()
    troubles: frozenset[AlertProblem] = frozenset()
    is_end_seen: bool = True

    @property
    def key(self) -> AlertKey:
        """The kind and the subject of the alert's condition."""
        return self.kind, self.subject
