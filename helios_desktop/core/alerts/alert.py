"""Conditions and alerts. `conditions.py` finds the conditions, and turns them into alerts."""

from typing import NamedTuple

from msgspec import Struct

from helios_desktop.core.config.settings import AlertKind
from helios_desktop.core.model.event_types import Severity

AlertKey = tuple[AlertKind, str]
"""Kind and subject."""


class Trouble(NamedTuple):
    """A part of a condition that is worth a notification.

    name:       such as `outage` or `lost n1`. It means the same to all recorders, and stays if a cause becomes clearer
    occurrence: rises if it comes back; 0 if that is no news. Each run counts for itself, so this is never shared
    """

    name: str
    occurrence: int = 0


class Condition(Struct, frozen=True, gc=False):
    """Something that is wrong at one point in time.

    subject:  distinguishes it from others of its kind: a topic or an observer; "" if there can be only one
    text:     one or two sentences
    since_ns: since when it has been so, if that is known
    severity: NOTICE if an alert continues, but none begins
    due, named: see `Urgency`
    nodes:    the members that `text` is about
    """

    kind: AlertKind
    subject: str
    text: str
    severity: Severity
    since_ns: int | None = None
    nodes: tuple[str, ...] = ()
    due: frozenset[Trouble] = frozenset()
    named: frozenset[Trouble] = frozenset()

    @property
    def key(self) -> AlertKey:
        """The key that identifies the condition."""
        return self.kind, self.subject


class Alert(Struct, frozen=True, gc=False):
    """A condition that lasted long enough to be reported. A cluster has one active alert per key at most.

    number:   rises with each alert of the cluster
    severity: the highest one that the condition has had for long enough
    since_ns: since when the condition has been true, which is earlier than the alert
    until_ns: when it was resolved; None while it is active
    after_ns: it was resolved after this time and until `until_ns`
    times:    how often the condition was true, if it came back soon
    troubles: what was announced so far; see `Urgency`
    nodes:    the members that `text` is about
    """

    number: int
    kind: AlertKind
    subject: str
    text: str
    severity: Severity
    since_ns: int
    after_ns: int
    until_ns: int | None = None
    times: int = 1
    nodes: tuple[str, ...] = ()
    troubles: frozenset[Trouble] = frozenset()

    @property
    def key(self) -> AlertKey:
        """The key that identifies the condition behind it."""
        return self.kind, self.subject
