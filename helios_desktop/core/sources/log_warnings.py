"""The warnings and errors in logs that no incident explains, as recordings keep them and users read them. Pure."""

from collections.abc import Callable, Mapping
from typing import Annotated, Final

import msgspec

from helios_desktop.core.model.formatting import count_text, duration_text
from helios_desktop.core.system.terminal import printable
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.timestamps import EpochNs

WARNINGS_TITLE: Final = "Last errors, and warnings that no incident explains"
WARNING_COLUMNS: Final = ("Member", "Level", "Count", "Worst", "First", "Last", "Message")
MAX_WARNINGS: Final = 100
_Amount = Annotated[int, msgspec.Meta(ge=0, le=2**62)]


class LogWarning(msgspec.Struct, frozen=True, gc=False):
    """A group of similar warnings or errors in the log of one member.

    Attributes:
        member: The member's name; "" if it is unknown.
        level: The log level.
        message: The text of the worst line.
        count: The number of lines.
        first_ns: The time of the first line, in epoch nanoseconds.
        last_ns: The time of the last line.
        worst_ns: The longest duration that the lines report; 0 if they report none.
    """

    member: str
    level: str
    message: str
    count: _Amount
    first_ns: _Amount
    last_ns: _Amount
    worst_ns: _Amount

    def cells(self, time_text: Callable[[EpochNs], str]) -> tuple[str, ...]:
        """Return the warning as a table row, with one text per column of `WARNING_COLUMNS`.

        Args:
            time_text: Formats a time.

        Returns:
            The member, the level, the count, the longest duration ("" for none), the first time, the last time
            and the message.
        """
        member, level, message = map(printable, (self.member or "unknown", self.level, self.message))
        worst = duration_text(self.worst_ns) if self.worst_ns else ""
        return member, level, count_text(self.count), worst, time_text(self.first_ns), time_text(self.last_ns), message

    def line(self, time_text: Callable[[EpochNs], str]) -> str:
        """Return the warning as one printable line. `time_text` formats a time."""
        member, level, count, worst, first, last, message = self.cells(time_text)
        times = "once" if self.count == 1 else f"{count} times"
        facts = times, worst and f"up to {worst}", " to ".join(dict.fromkeys((first, last)))
        return f"{member} {level}: {message} ({', '.join(filter(None, facts))})"


def read_warnings(
    meta: Mapping[str, str], since_ns: EpochNs | None = None, until_ns: EpochNs | None = None
) -> list[LogWarning]:
    """Return the log warnings of a recording that overlap a time range.

    Args:
        meta: The recording's metadata, with the warnings as JSON under "warnings".
        since_ns: The start of the range; None for no limit.
        until_ns: The exclusive end of the range; None for no limit.

    Returns:
        At most `MAX_WARNINGS`, in the stored order. The list is empty if the JSON is missing or damaged.
    """
    try:
        warnings = msgspec.json.decode(meta.get("warnings", "[]"), type=list[LogWarning])[:MAX_WARNINGS]
    except DECODE_ERRORS:
        return []

    if until_ns is not None:
        warnings = [warning for warning in warnings if warning.first_ns < until_ns]
    return [warning for warning in warnings if warning.last_ns >= (since_ns or 0)]
