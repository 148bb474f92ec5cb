"""The part of the details page that compares the cluster before and after an absence."""

from collections.abc import Callable, Iterator
from typing import Final

from helios_desktop.core.model.absence import Absence, LatencyStatistic, Readings
from helios_desktop.core.text.formatting import UNKNOWN, latency_text, two_digits
from helios_desktop.qt.inspector.details_page import caption, section, table
from helios_protocol.sorting import sorted_names
from helios_protocol.timestamps import EpochNs

_LATENCY_NOTES: Final = {
    LatencyStatistic.P50: "Latency is the median time of replication to the slowest follower.",
    LatencyStatistic.AVG: "Latency is the average time of replication to all followers.",
}


def comparison_section(absence: Absence, time_text: Callable[[EpochNs], str], shorten: Callable[[str], str]) -> str:
    """Return an HTML table of each value that is known at either end of the absence.

    Args:
        absence: The comparison.
        time_text: Formats a time.
        shorten: Shortens the member names in a text.
    """
    before = dict(_values(absence.before, time_text))
    after = dict(_values(absence.after, time_text))
    rows = [("Status at", time_text(absence.since_ns), time_text(absence.until_ns))]
    rows += (
        (name, before.get(name) or UNKNOWN, after.get(name) or UNKNOWN)
        for name in before | after
        if before.get(name) or after.get(name)
    )

    short_rows = [list(map(shorten, row)) for row in rows]

    statistic = absence.before.latency_statistic
    note = "" if statistic is None else _LATENCY_NOTES[statistic]
    return section("Compared", table(("Before", "After"), short_rows), caption(note))


def _values(readings: Readings, time_text: Callable[[EpochNs], str]) -> Iterator[tuple[str, str]]:
    """Yield the name and text of each value. The text is "" if the value is unknown."""
    yield "Term", str(readings.term or "")
    yield "Leader", readings.leader or ""
    yield "Members", ", ".join(sorted_names(readings.members))
    yield "Latency", latency_text(two_digits(readings.latency_ms)) if readings.latency_ms else ""
    for node in sorted_names(readings.processes):
        process = readings.processes[node]
        yield f"{node} started", time_text(process.started_ns)
        yield f"{node} sessions", str(process.sessions or "")
