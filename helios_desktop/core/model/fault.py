"""Data types for faults and their evidence."""

from collections.abc import Iterable
from enum import StrEnum
from typing import Annotated, Final

from msgspec import Meta, Struct

from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.text.formatting import plain_numbers
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import NS, DurationNs, EpochNs, timestamp_or_none

KEEP_FIRING_NS: Final = 8 * NS
"""Default time for which a finding still counts as recent, like Prometheus' `keep_firing_for`.

etcd is measured every 2 s, so a finding is remembered for four measurements.
"""
LOST_CLUE: Final = "lost"
ELECTED_CLUE: Final = "elected"
KEPT_RUNNING_CLUE: Final = "kept_running"
REPORTED_STOP_CLUE: Final = "stopped:reported"
FAILED_CLUE: Final = "slow_writes:failed"
DATA_CAUSES: Final = ("minority_commits", "data_differs", "split_brain", "data_lost")
"""Causes that endanger data, least severe first."""


class EndReason(StrEnum):
    """Reason a fault ended."""

    RECOVERED = "recovered"  # reports show normal operation again
    RESTARTED = "restarted"  # recovered with a new process
    REMOVED = "removed"  # the affected members were removed from the cluster
    EXPECTED = "expected"  # the user has said that it is no fault
    EXPIRED = "expired"  # the fault is irreversible and has been reported for long enough


class Clue(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """A piece of evidence observed during an incident. An incident keeps one clue of each `kind` per member.

    Attributes:
        kind: A `*_CLUE` constant or the rule name, with a `:suffix` if the rule produces several kinds.
        node: The member, or "" for the cluster.
        at_ns: The time the clue became true. If a rule leaves it at 0, the finding's time is used.
        text: A description in the present tense. Its first sentence serves as a summary. Empty if the clue only records
            that something happened, such as a failed write.
        message: The supporting raw message, or None if the clue is inferred from missing messages.
        value: The priority. A clue of the same kind and member with a higher value replaces this one.
        mark: A short past-tense label for a timeline marker, or "" for no marker.
        graph: The key of the graph that shows the clue, or "".
    """

    kind: str
    node: str = ""
    at_ns: EpochNs = 0
    text: str = ""
    message: Observation | None = None
    value: float = 0
    mark: str = ""
    graph: str = ""

    @property
    def cause(self) -> str:
        """The part of `kind` before any `:`, which is usually the name of the rule that found the clue."""
        return self.kind.partition(":")[0]


class FindingSpan(Struct, frozen=True, gc=False, cache_hash=True, kw_only=True, omit_defaults=True):
    """A period in which a rule kept reporting the same finding.

    Attributes:
        cause: The rule name.
        node: The affected member, or "" for the cluster.
        is_probable: Whether the diagnosis is uncertain, because another cause could produce the same symptoms.
        is_begin_seen: False if the monitor missed the start, so the problem may have started earlier.
        is_end_seen: Whether a closed span's end was observed. If not, the problem may have lasted longer.
        ending: The reason the problem ended. Meaningless while the span is open.
        was_leader: Whether the member was the leader just before the problem started.
        detail: A short description of the measurement, or "".
        value: The numeric value in `detail`, if any. The unit depends on the rule.
        observed: For a cluster-wide problem that is known only for the monitored members, their names.
    """

    cause: str
    node: str = ""
    severity: Severity = Severity.WARNING
    is_probable: bool = False
    is_lost: bool = False
    """Whether the member was not participating in the cluster."""
    is_past: bool = False
    """Whether the problem was already over when it was detected, such as a restart revealed by a lower uptime."""

    since_ns: EpochNs
    """Start of the problem, according to the rule."""
    until_ns: EpochNs
    """Latest time at which the problem is known to have existed. Never earlier than `since_ns`."""
    found_ns: EpochNs
    last_ns: EpochNs
    """Time at which the rule last fired. `found_ns` is the time at which it first fired."""
    held_s: Annotated[float, Meta(ge=0, le=1e10)] = 0
    """Total number of seconds for which the rule was observed firing.

    Each evaluation adds the time since the previous one, up to a limit. A period in which the monitor was suspended
    therefore adds very little.
    """
    lingers_ns: DurationNs = 0
    """Delay between the end of the problem and the time the rule stops firing.

    For example, a rule can keep firing until the next measurement arrives. The delay is excluded from the fault's
    duration.
    """

    is_open: bool = True
    """True until a report shows that the problem has ended. A closed span never changes."""
    is_begin_seen: bool = True
    is_end_seen: bool = True
    is_unmonitored: bool = False
    """Whether the problem was over before a sleep ended."""
    ending: EndReason = EndReason.RECOVERED
    was_leader: bool = False
    detail: str = ""
    value: float | None = None
    observed: tuple[str, ...] = ()

    @property
    def key(self) -> tuple[object, ...]:
        """The fields that identify the problem, such as its cause, member and severity.

        A new finding with the same key extends this span while it is open.
        """
        return self.cause, self.node, self.severity, self.is_probable, self.is_lost, self.is_past

    @property
    def is_lasting(self) -> bool:
        """Whether the problem is ongoing: the span is open, and the problem was not already over when detected."""
        return self.is_open and not self.is_past


class Fault(Struct, frozen=True, gc=False, kw_only=True, omit_defaults=True):
    """A problem with one member or the whole cluster, combining the spans of a cause and its symptoms.

    Attributes:
        cause: The rule name. Recordings may contain rule names that are unknown to this version.
        node: The affected member, or "" for the cluster.
        since_ns: The start of the fault. If the exact start is unknown, the time of the last report before the fault.
        until_ns: The end of the fault, or None while it is ongoing.
        severity: The fault's severity.
        ending: The reason the fault ended, or None while it is ongoing.
        is_probable: Whether the diagnosis is uncertain, because another cause could produce the same symptoms.
        is_past: Whether the fault was already over when it was detected. If so, it started at some point between
            `since_ns` and `until_ns`.
        is_begin_seen: False if the monitor missed the start, so the fault may have started earlier.
        is_end_seen: Whether `until_ns`, once set, was observed. If not, the fault may have lasted longer.
        is_unmonitored: Whether the fault began and ended while the monitor was asleep or not running.
        was_leader: Whether the member was the leader.
        detail: A description of the measurement, such as `p99 WAL fsync up to 480 ms`.
        value: The numeric value in `detail`.
        observed: For a cluster-wide problem that is known only for the monitored members, their names.
        sleeps_ns: The periods during the fault in which the monitor slept, oldest first.
    """

    cause: str
    node: str = ""
    since_ns: EpochNs
    until_ns: EpochNs | None = None
    severity: Severity = Severity.WARNING
    ending: EndReason | None = None
    is_probable: bool = False
    is_past: bool = False
    is_begin_seen: bool = True
    is_end_seen: bool = True
    is_unmonitored: bool = False
    was_leader: bool = False
    detail: str = ""
    value: float | None = None
    observed: tuple[str, ...] = ()
    sleeps_ns: tuple[RangeNs, ...] = ()

    @property
    def weight(self) -> tuple[bool, Severity, bool, int]:
        """Sort key for finding the most important fault with `max`.

        Ongoing faults above NOTICE rank highest. Ties go to the more severe fault, then to one that caused permanent
        damage, and finally to the longer one. Of two ongoing faults, the older counts as longer.
        """
        is_pressing = self.until_ns is None and self.severity > Severity.NOTICE
        return is_pressing, self.severity, self.ending is EndReason.EXPIRED, (self.until_ns or 0) - self.since_ns

    @property
    def data_risk(self) -> int:
        """The risk to the cluster's data. Higher is worse. One member's loss is recoverable, and ranks as 0."""
        if self.cause not in DATA_CAUSES or (self.cause == "data_lost" and self.node):
            return 0
        return DATA_CAUSES.index(self.cause) + 1

    @property
    def is_length_unknown(self) -> bool:
        """Whether the duration is unknown, because the start was missed and the fault was over when detected.

        The actual start could be before or after `since_ns`, so the interval from `since_ns` to `until_ns` is neither a
        minimum nor a maximum.
        """
        return self.is_past and not self.is_begin_seen

    @property
    def is_partly_unobserved(self) -> bool:
        """Whether only a minimum duration is known, which is `Incident.observed_ns`."""
        return bool(self.sleeps_ns) or not (self.is_begin_seen and self.is_end_seen)

    @property
    def is_proved_stop(self) -> bool:
        """Whether the member's process is known to have been down."""
        return self.cause == "stopped" and not self.is_probable

    def record(self) -> dict[str, object]:
        """Return the fault as a JSON object, with times in RFC 3339 format.

        `node_id` is None for the cluster, and `until` is None unless the end was observed.
        """
        return {
            "node_id": self.node or None,
            "cause": self.cause,
            "probable": self.is_probable,
            "since": timestamp_or_none(self.since_ns),
            "until": timestamp_or_none(self.until_ns if self.is_end_seen else None),
            "detail": plain_numbers(self.detail) or None,
        }


def nodes_of(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Return the sorted names of the members affected by `faults`."""
    return tuple(sorted_names({fault.node for fault in faults} - {""}))


def names_in(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Return the member names that a description of `faults` can start with, so that their case is preserved."""
    return tuple(name for fault in faults for name in (fault.node, *fault.observed) if name)
