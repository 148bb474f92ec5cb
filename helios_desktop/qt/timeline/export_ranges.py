"""The time ranges that the export dialog offers."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from helios_desktop.core.model.event_filter import ALL_TIME, TimeWindow
from helios_desktop.core.text.formatting import clock_style, row_time_text, zone_of
from helios_desktop.core.timeline.historical_health import is_fault_or_outage
from helios_desktop.core.timeline.incident_description import describe_incident
from helios_desktop.core.timeline.row import Query, Row
from helios_desktop.qt.navigation.view_context import ViewContext
from helios_protocol.timestamps import NS

_SPIKE_MARGIN_NS: Final = 30 * NS


@dataclass(frozen=True)
class ExportRange:
    """A time range in the export dialog.

    Attributes:
        label: The text of the radio button.
        window: The start and end.
        about: The incident or spike that the range surrounds, as in `RangeSummary.subject`.
        selection: The query for the selected rows, if the range consists of them.
        asked: The times that the user has typed, if the range consists of them; see `ExportRequest`.
    """

    label: str
    window: TimeWindow
    about: tuple[str, int] | None = None
    selection: Query | None = None
    asked: TimeWindow = ALL_TIME

    def times_text(self, view: ViewContext) -> str:
        """Return the start and end, such as `02:10:00 to 03:10:00`, or "" if the range has neither."""
        style = clock_style(view.times)
        since_ns = self.window.since_ns
        until_ns = self.window.until_ns
        since = "" if since_ns is None else row_time_text(since_ns, view.end_ns, style)
        # An incident's margin may extend into the future.
        until = "" if until_ns is None else row_time_text(min(until_ns, view.end_ns), view.end_ns, style)
        if since and until:
            return f"{since} to {until}"
        if since:
            return f"since {since}"
        return f"until {until}" if until else ""


def export_ranges(
    view: ViewContext,
    query: Query,
    visible: TimeWindow,
    selected_rows: Sequence[Row] = (),
    typed: TimeWindow = ALL_TIME,
) -> tuple[list[ExportRange], ExportRange]:
    """Return the ranges to offer, and the default.

    The default is a dragged or typed range, else the open incident or spike, else all that the timeline lists.

    Args:
        view: Provides the incidents and the time of a pause.
        query: The timeline's query, including a dragged or typed range.
        visible: The graphs' time range.
        selected_rows: The timeline's selection, which is offered if it has several rows.
        typed: The times of `since:` and `until:` in the search field.
    """
    ranges = [ExportRange("All time", TimeWindow()), ExportRange("Visible range", visible)]

    since_ns = query.filter.since_ns
    until_ns = query.filter.until_ns
    listed = TimeWindow(since_ns, until_ns)
    if until_ns is None and view.live is not None and view.nav_state.paused_ns is not None:
        listed = TimeWindow(since_ns, view.nav_state.paused_ns + 1)
    default = next((option for option in ranges if option.window == listed), None)
    if default is None:
        default = ExportRange("Timeline range", listed, asked=TimeWindow(typed.since_ns, typed.until_ns))
        ranges.append(default)

    row = view.nav_state.row
    if (description := view.description) is not None:
        opened = ExportRange("This incident", TimeWindow(*description.range_ns), description.about)
    elif row is not None and (row.spike or row.breach):
        opened = _around(view, row, "This")
    else:
        opened = None

    if opened is not None:
        ranges.append(opened)
        if since_ns is None and until_ns is None:
            default = opened
    elif faults := [period for period in view.periods or () if period.spike or is_fault_or_outage(period)]:
        last_fault = max(faults, key=lambda fault: (fault.spike is None, fault.at_ns))  # spikes rank last
        ranges.append(_around(view, last_fault, "Last"))

    if len(selected_rows) > 1:
        selection = query.restricted_to(selected_rows)
        ranges.append(ExportRange("Selected rows", selection.filter, selection=selection))
    return ranges, default


def _around(view: ViewContext, row: Row, determiner: str) -> ExportRange:
    """Return the range around a row's incident, latency spike or breach."""
    if row.incident is not None:
        description = describe_incident(row.incident, view.latest, zone_of(view.times), row.until_ns)
        return ExportRange(f"{determiner} incident", TimeWindow(*description.range_ns), row.incident.key)

    end_ns = view.end_ns if row.is_lasting else row.until_ns
    window = TimeWindow(row.at_ns - _SPIKE_MARGIN_NS, end_ns + _SPIKE_MARGIN_NS)
    noun = "latency spike" if row.spike else "threshold breach"
    return ExportRange(f"{determiner} {noun}", window, (row.key, row.at_ns))
