"""Find the imported etcd logs with which a live recording could start before 0.9.0."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from helios_desktop.core.journal.copying import TimeSlice
from helios_desktop.core.journal.errors import DamagedError
from helios_desktop.core.journal.reader import JournalReader, RunRow
from helios_desktop.core.model.observation import (
    LOG_SOURCE,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_change,
    tick,
)
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.timestamps import EpochNs

_LAST_FOLD: Final = 89
"""The reducer version of 0.9.0, the last release that kept imported logs when it rebuilt a recording."""


class LogImport(NamedTuple):
    """The sequence number and time of a run's last imported observation. Both are 0 if nothing was imported."""

    last_seq: int = 0
    last_ns: EpochNs = 0

    def mask(self, seq: int, observation: Observation) -> Observation:
        """Replace an imported observation with a clock tick, so that only its time reaches the reducer."""
        return tick(observation.received_ns) if seq <= self.last_seq else observation


def find_log_import(reader: JournalReader, run: RunRow) -> LogImport:
    """Read a run up to its first live observation, and return the end of its imported part."""
    found = LogImport()
    if run.fold > _LAST_FOLD:
        return found

    with suppress(DamagedError, *DECODE_ERRORS):  # damage is reported when that part is needed
        for seq, observation in reader.observations(run.first_seq - 1):
            if _is_imported(observation, follows_import=found.last_seq > 0):
                found = LogImport(seq, observation.received_ns)
            elif observation.kind is not Kind.TICK:
                break
    return found


def live_observations(reader: JournalReader, time_slice: TimeSlice) -> Iterator[Observation]:
    """Yield a slice's observations, except those that were imported from logs."""
    after = max(time_slice.first_seq - 1, find_log_import(reader, time_slice.run).last_seq)
    return (observation for _seq, observation in reader.observations(after, time_slice.last_seq))


def _is_imported(observation: Observation, *, follows_import: bool) -> bool:
    if observation.kind is not Kind.CONNECTION:
        return observation.kind is Kind.LOG
    change = connection_change(observation)
    is_end_marker = follows_import and change == ConnectionChange(Phase.CLOSED)
    return is_end_marker or change.source == LOG_SOURCE
