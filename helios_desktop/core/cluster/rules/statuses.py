"""What the rules that read the last statuses of a member have in common."""

from collections.abc import Callable
from itertools import takewhile

from helios_desktop.core.model.report import MemberReport, MemberStatus


def unchanged(report: MemberReport, value: Callable[[MemberStatus], object]) -> list[MemberStatus]:
    """Return the last statuses that have the same value as the very last one, oldest first."""
    return list(takewhile(lambda status: value(status) == value(report.statuses[-1]), reversed(report.statuses)))[::-1]
