"""The times in which an alarm refused writes, according to the logs of all members. Pure.

etcd 3.5 logs when the first alarm is raised, and when the last one is disarmed. etcd 3.6 logs neither.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from helios_desktop.core.model.times import TimeBounds
from helios_desktop.etcd.logs.findings.starts import STARTING
from helios_desktop.etcd.logs.findings.symptoms import MemberLines
from helios_desktop.etcd.logs.history import LoggedFault, LoggedOutage
from helios_desktop.etcd.logs.parse.line import LogLine
from helios_protocol.timestamps import NS

_APPLY_NS: Final = NS // 2
"""Members apply an alarm at slightly different times, and the first write is refused just before."""
_QUIET_NS: Final = 60 * NS
"""Without a line about its end, an alarm counts as over if nothing shows it for this long after a repair."""


class _Alarm(NamedTuple):
    """One kind of etcd's alarms.

    Attributes:
        raising: The messages that come just before it.
        errors: The errors of the writes that it refuses.
    """

    name: str
    cause: str
    raising: tuple[str, ...]
    errors: tuple[str, ...]
    text: str
    detail: str


_ALARMS: Final = (
    _Alarm(
        name="NOSPACE",
        cause="no_space",
        raising=("message exceeded backend quota",),
        errors=("etcdserver: no space", "database space exceeded"),
        text="A database has reached its quota. Writes are refused until the alarm is disarmed.",
        detail="full database",
    ),
    _Alarm(
        name="CORRUPT",
        cause="data_differs",
        raising=(
            "found hash mismatch",
            "same compact revision then hashes",
            "Detected compaction hash",
            "failed compaction hash",
        ),
        errors=("corrupt cluster",),
        text="etcd has found that the data of its members differs. Writes are refused until the alarm is disarmed.",
        detail="corruption alarm",
    ),
)


@dataclass
class _Episode:
    """A time in which an alarm was active.

    Attributes:
        repair: The last line that shows what can end it: a defragmentation, or a start with other settings or data.
    """

    first: LogLine
    last: LogLine
    is_begin_seen: bool
    disarmed: LogLine | None = None
    repair: LogLine | None = None

    def has_faded(self, at_ns: int) -> bool:
        """Return whether the episode is over by `at_ns`, although no line says so."""
        is_silent = self.first.msg != "alarm raised" and self.repair is not None
        return is_silent and at_ns - self.last.at_ns >= _QUIET_NS


def find_alarms(members: Sequence[MemberLines]) -> Iterator[tuple[LoggedFault, LoggedOutage]]:
    """Yield each alarm as a fault of the cluster, and as an outage."""
    end_ns = max((member.end_ns for member in members), default=0)
    for alarm in _ALARMS:
        episodes = _episodes(alarm, members)
        for number, episode in enumerate(episodes, 1):
            first_ns = episode.first.at_ns
            last_ns = episode.last.at_ns
            text = alarm.text
            next_ns = episodes[number].first.at_ns if number < len(episodes) else end_ns

            until_ns = None
            ended_ns = None
            if episode.disarmed is not None:
                until_ns = episode.disarmed.at_ns
                ended_ns = TimeBounds(max(first_ns, until_ns - _APPLY_NS), until_ns + _APPLY_NS)
            elif episode.has_faded(next_ns):
                until_ns = last_ns
                ended_ns = TimeBounds(last_ns, next_ns)
                text += " The log does not say when that was."

            last = episode.disarmed or episode.last
            lines = (last,) if last is episode.first else (episode.first, last)
            fault = LoggedFault(
                alarm.cause,
                (),
                first_ns,
                until_ns,
                text,
                lines,
                is_begin_seen=episode.is_begin_seen,
                detail=alarm.detail,
            )
            earliest_ns = first_ns if episode.is_begin_seen else _earliest_ns(members, episodes[: number - 1])
            yield fault, LoggedOutage(TimeBounds(earliest_ns - _APPLY_NS, first_ns), ended_ns, is_refused=True)


def _earliest_ns(members: Sequence[MemberLines], earlier: Sequence[_Episode]) -> int:
    if earlier:
        return earlier[-1].last.at_ns
    return min(member.lines[0].at_ns for member in members if member.lines)


def _episodes(alarm: _Alarm, members: Sequence[MemberLines]) -> list[_Episode]:
    def is_about(line: LogLine) -> bool:
        error = str(line.fields.get("error", ""))
        is_named = alarm.name in str(line.fields.get("alarm", "")) or any(marker in error for marker in alarm.errors)
        return is_named or line.msg.startswith(alarm.raising)

    repairs = (STARTING, "finished defragmenting directory")
    lines = [(line, member) for member in members for line in member.lines if line.msg in repairs or is_about(line)]

    episodes: list[_Episode] = []
    present: _Episode | None = None
    behind = set[MemberLines]()
    for line, member in sorted(lines, key=lambda pair: pair[0].at_ns):
        if line.msg in repairs:
            if present is not None:
                present.repair = line
        elif line.msg == "alarm disarmed":
            if present is not None and member not in behind:
                # A member that was down or cut off logs the same alarm later, when it catches up.
                present.disarmed = line
                present = None
                behind = set(members)
            behind.discard(member)
        elif member in behind:
            continue
        elif present is None or present.has_faded(line.at_ns):
            present = _Episode(line, line, line.msg.startswith(("alarm raised", *alarm.raising)))
            episodes.append(present)
        else:
            present.last = line
    return episodes
