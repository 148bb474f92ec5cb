"""Shared helper for rules that inspect a member's recent status history."""

from collections.abc import Callable
from itertools import takewhile

from helios_desktop.core.model.member_report import MemberReport, MemberStatus


def trailing_run(report: MemberReport, value: Callable[[MemberStatus], object]) -> list[MemberStatus]:
    """Return a member's latest consecutive statuses for which `value` gives the same result, oldest first.

    The latest status is included, so the list is only empty if there is no status.
    """
    return list(takewhile(lambda status: value(status) == value(report.statuses[-1]), reversed(report.statuses)))[::-1]
