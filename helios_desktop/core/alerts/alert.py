"""Data types for alerts and the conditions that trigger them."""

from typing import NamedTuple

from msgspec import Struct

from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity
from helios_protocol.timestamps import EpochNs

AlertKey = tuple[AlertKind, str]
"""The `(kind, subject)` pair that identifies an alert."""


class AlertProblem(NamedTuple):
    """One problem within an alert, such as an outage or a lost member, that merits its own notification.

    Attributes:
        name: Identifier such as `outage` or `lost n1`. Stable across recorders and changes of diagnosis.
        occurrence: 0 for a problem that is announced only once. Other problems start at 1, and are announced again
            whenever a recurrence raises the number. Each monitoring run counts separately, so numbers are not
            comparable between recorders or across restarts.
    """

    name: str
    occurrence: int = 0


class Condition(Struct, frozen=True, gc=False):
    """A cluster incident or monitoring failure, as detected in a single check. It triggers an alert if it persists.

    Attributes:
        kind: "incident" for a cluster incident, otherwise the type of monitoring failure.
        subject: Identifier that distinguishes conditions of the same kind: the incident's `subject`, a server name or a
            host. Empty if only one condition of this kind can exist.
        text: A description in one or two sentences.
        severity: Current severity. NOTICE keeps an existing alert active but does not fire a new one.
        since_ns: Start time, or None if unknown.
        nodes: The affected members.
        due: Problems that have persisted long enough to trigger a notification.
        named: Problems that a notification would mention: everything in `due`, plus problems that would not trigger a
            notification themselves.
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
    """A condition that has persisted long enough to be reported.

    A cluster has at most one active alert for each `(kind, subject)` pair.

    Attributes:
        number: Per-cluster sequence number.
        kind: "incident" for a cluster incident, otherwise the type of monitoring failure.
        subject: Identifier that distinguishes alerts of the same kind, such as a server name.
        text: The condition's latest description.
        severity: The highest severity so far, ignoring peaks too brief to trigger a notification.
        since_ns: Start time of the condition, which may precede the alert.
        after_ns: Last time the condition was known to hold. It ended between this time and `until_ns`.
        until_ns: End time of the condition, or None while the alert is active.
        times: Number of occurrences. Greater than 1 if the condition recurred shortly after clearing.
        nodes: The affected members.
        troubles: Problems announced so far, such as an outage or a lost member.
        is_end_seen: Whether the monitor saw the condition end. If not, `until_ns` is only an upper bound.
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
        """The `(kind, subject)` pair of the alert's condition."""
        return self.kind, self.subject
