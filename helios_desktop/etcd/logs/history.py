"""What the logs of a cluster prove, with hindsight. All times are by one clock, that of the first leader. Pure."""

from msgspec import Struct
from msgspec.structs import replace

from helios_desktop.core.model.report import Role
from helios_desktop.core.model.times import RangeNs, TimeBounds
from helios_desktop.core.sources.log_warnings import LogWarning
from helios_desktop.etcd.logs.parse.line import LogLine
from helios_protocol.timestamps import EpochNs


class LoggedMember(Struct, frozen=True, gc=False):
    """A member that any of the logs mentions.

    Attributes:
        name: Its name if a log has it; otherwise that of its host or file, or else its id.
        member_id: The hexadecimal id, without leading zeros.
        covered: The times for which its own log is there, whether it ran or not; none if it is only mentioned.
        offset_ns: How far its clock was ahead.
    """

    name: str
    member_id: str
    host: str = ""
    covered: tuple[RangeNs, ...] = ()
    offset_ns: int = 0


class RaftStep(Struct, frozen=True, gc=False):
    """From `at_ns` until its next step, this was the member's own state. The role is UNKNOWN while it does not run.

    Attributes:
        leader: The member's leader; None if it has none.
        members: The names of all members as it knows them.
        learners: The members that do not vote.
    """

    at_ns: EpochNs
    member: str
    role: Role
    term: int | None
    leader: str | None
    line: LogLine
    members: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()
    version: str = ""


class LoggedFault(Struct, frozen=True, gc=False):
    """Something that was wrong with some members, or planned work.

    Attributes:
        cause: The name of a rule in `cluster/rules`.
        since_ns: When it began, as far as that is known.
        until_ns: When it ended; None if the logs end first.
        text: A sentence with the evidence, in the present tense.
        lines: The few lines that show it, the best one first.
        is_lost: Whether its members took no part in the cluster meanwhile.
    """

    cause: str
    members: tuple[str, ...]
    since_ns: EpochNs
    until_ns: EpochNs | None
    text: str
    lines: tuple[LogLine, ...]
    is_lost: bool = False
    is_probable: bool = False
    is_begin_seen: bool = True
    detail: str = ""
    variant: str = ""
    value: float | None = None

    def known_until(self, at_ns: int) -> "LoggedFault":
        """Return the fault as one that lasted at least until then, since the lines about its end are missing."""
        text = f"{self.text} The logs do not show how long that lasted."
        return replace(self, until_ns=max(at_ns, self.since_ns), text=text, is_begin_seen=False)


class LoggedOutage(Struct, frozen=True, gc=False):
    """A time without a leader, or in which an alarm refused writes. Each range contains the true time.

    Attributes:
        is_end_seen: False if `ended_ns` is only the last time at which lines show it.
    """

    began_ns: TimeBounds
    ended_ns: TimeBounds | None
    is_refused: bool = False
    is_proved: bool = True
    is_end_seen: bool = True


class LogHistory(Struct, frozen=True, gc=False):
    """The history of one cluster. All lists are in the order of time.

    Attributes:
        remarks: Sentences about what is missing or was corrected, such as a clock.
    """

    cluster_id: str
    members: tuple[LoggedMember, ...]
    steps: tuple[RaftStep, ...]
    faults: tuple[LoggedFault, ...]
    outages: tuple[LoggedOutage, ...]
    remarks: tuple[str, ...] = ()
    warnings: tuple[LogWarning, ...] = ()
