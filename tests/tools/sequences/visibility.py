"""Reads a folder with `run.helios` and `truth.json`, and works out what the watched servers could show."""

import shutil
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import msgspec

from helios_desktop.core.model.timestamps import NS
from tests.tools.judging.statements import Period
from tests.tools.lab.replay import read_observations
from tests.tools.sequences.plan import (
    BLOCKED_KINDS,
    LOST_KINDS,
    NEW_PROCESS_KINDS,
    REPORT_S,
    SequenceTruth,
    TrueFault,
    TrueOutage,
)
from tests.tools.sequences.recording import Recording

_FAULT_S: Final = 10
_OUTAGE_S: Final = 8
"""A fault of that length can be seen, and so can an outage that is longer than this."""
_ERROR_S: Final = 2
"""With one write per second, a gap between commits is up to this much longer than the outage."""


class _Span(msgspec.Struct):
    start: datetime
    end: datetime | None
    kind: str = ""
    nodes: tuple[str, ...] = ()


class _Leader(msgspec.Struct):
    node: str
    elected: datetime


class _File(msgspec.Struct):
    start: datetime
    end: datetime
    nodes: list[str]
    gateways: list[str]
    faults: list[_Span]
    leaders: list[_Leader]
    without_commits: list[_Span]


class _Run:
    def __init__(self, file: _File) -> None:
        self._file = file
        self._end = self._at(None)
        self._faults = [TrueFault(*self._times(item), item.kind, node) for item in file.faults for node in item.nodes]
        self._outages = [Period(*self._times(commit)) for commit in file.without_commits]

    def truth(self) -> SequenceTruth:
        faults = (
            TrueFault(fault.since, fault.until, fault.kind, fault.node, self._shows_fault(fault))
            for fault in self._faults
        )
        outages = (TrueOutage(outage.since, outage.until, self._shows_outage(outage)) for outage in self._outages)
        blind_s = tuple(at for at in self._seconds(Period(0, self._end)) if not self._witnesses(at))
        return SequenceTruth(tuple(faults), tuple(outages), self._end, _ERROR_S, blind_s)

    def _at(self, time: datetime | None) -> float:
        return ((time or self._file.end) - self._file.start).total_seconds()

    def _times(self, span: _Span) -> tuple[float, float]:
        return self._at(span.start), self._at(span.end)

    def _seconds(self, period: Period) -> range:
        """Return its whole seconds, without those in which the monitor starts."""
        return range(round(max(REPORT_S, period.since)), round(min(self._end, period.until)))

    def _witnesses(self, at: float) -> set[str]:
        """Return the members that take part in the cluster, and report to the monitor."""
        silent = (fault for fault in self._faults if fault.kind in (*LOST_KINDS, *BLOCKED_KINDS))
        return set(self._file.gateways) - {item.node for item in silent if item.since <= at < item.until}

    def _is_proved(self, fault: TrueFault) -> bool:
        """Return whether the monitor saw the member before, and a new uptime afterwards."""
        is_within = fault.since > REPORT_S and fault.until + REPORT_S < self._end
        moments = (fault.since - REPORT_S, fault.since - 1, fault.until + REPORT_S)
        is_seen = all(fault.node in self._witnesses(at) for at in moments)
        return fault.kind in NEW_PROCESS_KINDS and is_within and is_seen

    def _shows_fault(self, fault: TrueFault) -> bool:
        """A follower does not report on its peers. The leader does, and so does each member while there is none."""

        def is_shown(at: int) -> bool:
            others = self._witnesses(at) - {fault.node}
            leader = {item.node for item in [item for item in self._file.leaders if self._at(item.elected) <= at][-1:]}
            return bool(others if any(item.since <= at < item.until for item in self._outages) else others & leader)

        if fault.kind not in (*LOST_KINDS, "slow_disk") or round(fault.length_s) < _FAULT_S:
            return False
        return self._is_proved(fault) or sum(map(is_shown, self._seconds(fault))) >= _FAULT_S

    def _shows_outage(self, outage: Period) -> bool:
        seconds = self._seconds(outage)
        down = {fault.node for fault in self._faults if fault.overlaps(outage) and self._is_proved(fault)}
        is_proved = 2 * len(down) > len(self._file.nodes)
        return len(seconds) > _OUTAGE_S and (is_proved or all(map(self._witnesses, seconds)))


def read_case(folder: Path) -> Recording:
    """Times count from the start of the monitor. Raises `OSError` or `ValueError` if the run is incomplete."""
    file = msgspec.json.decode((folder / "truth.json").read_bytes(), type=_File)
    with TemporaryDirectory() as scratch:  # SQLite writes beside the file, and the folder can be read-only
        observations = read_observations(shutil.copyfile(folder / "run.helios", Path(scratch, "run.helios")))
    return Recording(_Run(file).truth(), round(file.start.timestamp() * NS), observations)
