"""Handovers: points at which a fleet's history switches from one recorder's copy to another's.

Each recorder derives its own incidents, so a fault that spans a handover is in both copies. Replaying both copies'
observations as one run derives it once.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import STALE_AFTER_NS
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.faults import with_sleeps
from helios_desktop.core.journal.copying import TimeSlice
from helios_desktop.core.journal.gaps import MAX_PAUSE_NS, RecordingGap
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import TimeWindow
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import (
    CONNECTED,
    HANDOVER,
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_change,
    connection_observation,
    is_launch,
)
from helios_desktop.core.projection.projection import ClusterProjection
from helios_desktop.core.recordings.seek import state_at
from helios_desktop.core.recordings.slice_start import OnProgress, slice_start
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.timestamps import EpochNs


def is_handover(earlier: TimeSlice, later: TimeSlice) -> bool:
    """Return whether `later` follows `earlier` without a gap, and its recorder was already running."""
    was_running = later.starts_mid_run and later.run.started_ns < earlier.last_ns
    return was_running and 0 <= later.first_ns - earlier.last_ns <= MAX_PAUSE_NS


def splits_incident(reader: JournalReader, earlier: TimeSlice, later: TimeSlice) -> bool:
    """Return whether a launch continues another recorder's copy of an incident that `earlier` leaves open."""
    opening = reader.observation(later.first_seq)
    if opening is None or not is_launch(opening):
        return False
    left_open = {incident.key for incident in state_at(reader, earlier.run, earlier.last_seq).open_incidents}
    continued = {incident.key for incident in state_at(reader, later.run, later.first_seq).open_incidents}
    return bool(left_open - continued and continued - left_open)


def group_handovers(slices: Sequence[TimeSlice]) -> list[list[TimeSlice]]:
    """Group consecutive slices that are connected by handovers."""
    groups: list[list[TimeSlice]] = []
    for time_slice in slices:
        if not (groups and is_handover(groups[-1][-1], time_slice)):
            groups.append([])
        groups[-1].append(time_slice)
    return groups


def unfilled_gaps(gaps: Iterable[RecordingGap], groups: Iterable[Sequence[TimeSlice]]) -> list[RecordingGap]:
    """Omit the gaps at handovers. Each is one recorder's downtime, which the other recorder has filled."""
    seams = [
        TimeWindow(earlier.last_ns - MAX_PAUSE_NS, later.first_ns + 1)
        for group in groups
        for earlier, later in pairwise(group)
    ]
    return [gap for gap in gaps if not any(seam.overlaps(gap.since_ns, gap.until_ns) for seam in seams)]


def as_one_run(
    reader: JournalReader, parts: Sequence[TimeSlice], projection: ClusterProjection, on_progress: OnProgress
) -> Iterator[Observation]:
    """Yield the observations of slices that are connected by handovers, as if one recorder had made them.

    The caller must apply each observation to `projection` before it takes the next.
    """
    for part in parts:
        observations: Iterator[Observation] = (
            observation for _seq, observation in reader.observations(part.first_seq - 1, part.last_seq)
        )
        if part is not parts[-1]:
            observations = _before_shutdown(observations, part.last_ns)
        if part is not parts[0]:
            observations = _taken_over(observations, projection.state, slice_start(reader, part, on_progress).state)
        yield from observations


def _before_shutdown(observations: Iterable[Observation], last_ns: EpochNs) -> Iterator[Observation]:
    """Omit the disconnects of a recorder that stopped at `last_ns`, because its successor stayed connected."""
    return (item for item in observations if item.received_ns < last_ns - MAX_PAUSE_NS or not _is_disconnect(item))


def _is_disconnect(observation: Observation) -> bool:
    try:
        return observation.kind is Kind.CONNECTION and connection_change(observation).phase is Phase.CLOSED
    except DECODE_ERRORS:
        return False


def _taken_over(observations: Iterable[Observation], old: ClusterState, new: ClusterState) -> Iterator[Observation]:
    """Yield the successor's connection states, and then its observations, as if the predecessor had made them.

    Args:
        observations: The successor's observations after the handover.
        old: The predecessor's state at the handover.
        new: The successor's state at the handover.
    """
    # Each recorder numbers its own connections, and a different number would suggest a restarted node.
    epoch_shifts = {}
    for name, observer in new.observers.items():
        epoch = observer.connection.epoch
        if name in old.observers:
            previous = old.observers[name].connection
            epoch = previous.epoch if previous.phase in CONNECTED else previous.epoch + 1
            epoch_shifts[name] = epoch - observer.connection.epoch
        if (change := observer.connection.changed) is not None:
            yield replace(change, epoch=epoch, received_ns=old.now_ns, source=HANDOVER)

    # The successor may reach the same nodes at other addresses.
    for name in sorted(old.observers.keys() - new.observers.keys()):
        removal = ConnectionChange(Phase.CLOSED, Cause.ADDRESS_REMOVED)
        yield connection_observation(name, old.observers[name].connection.epoch, old.now_ns, removal)

    for observation in observations:
        yield replace(observation, epoch=observation.epoch + epoch_shifts.get(observation.observer, 0))


def with_own_incidents(state: ClusterState, own: ClusterState) -> ClusterState:
    """Return another recorder's state, with the keys of the incidents in `own` that both saw start."""
    opened_ns = {incident.subject: incident.opened_ns for incident in own.open_incidents}

    def continued(incident: Incident) -> Incident:
        own_ns = opened_ns.get(incident.subject, 0)
        return replace(incident, opened_ns=own_ns) if abs(incident.opened_ns - own_ns) <= STALE_AFTER_NS else incident

    return replace(state, open_incidents=tuple(map(continued, state.open_incidents)))


def without_sleep(state: ClusterState, since_ns: EpochNs) -> ClusterState:
    """Return the state of a recorder that was frozen after `since_ns`, without its claims about that time.

    They would override the history that another recorder supplies. An incident is kept only if it is still ongoing,
    and none of its faults ended unobserved.
    """

    def is_ongoing(incident: Incident) -> bool:
        spans = incident.spans
        return any(span.is_lasting for span in spans) and all(span.is_end_seen for span in spans)

    def uninterrupted(incident: Incident) -> Incident:
        incident = replace(incident, sleeps_ns=tuple(sleep for sleep in incident.sleeps_ns if sleep[1] < since_ns))
        return replace(incident, faults=with_sleeps(incident.faults, incident))

    return replace(
        state,
        now_ns=state.now_ns + 1,  # the recorder never had this state, so `insert_part` must not join its history to it
        open_incidents=tuple(map(uninterrupted, filter(is_ongoing, state.open_incidents))),
        last_sleep=None,
        blind_spans=tuple(span for span in state.blind_spans if span.until_ns is None or span.until_ns < since_ns),
        gaps=tuple(gap for gap in state.gaps if gap.until_ns is None or gap.until_ns < since_ns),
    )
