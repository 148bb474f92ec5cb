"""Export a graph's samples as CSV or tab-separated text."""

import math
from collections.abc import Mapping, Sequence

import numpy as np

from helios_desktop.core.export.csv_columns import spreadsheet_time, table_line
from helios_desktop.core.graphs.periods import sender_at
from helios_desktop.core.journal.database import check_cancelled
from helios_desktop.core.projection.history.series import SeriesLike
from helios_desktop.core.text.formatting import TimeStyle, moment, plain_numbers


def graph_table(
    columns: Mapping[str, SeriesLike], times: TimeStyle, separator: str, senders: Sequence[tuple[float, str]] = ()
) -> str:
    """Format samples as a table with a header and one row per timestamp.

    Formatting a week of data takes several seconds, so call this in a worker thread.

    Args:
        columns: Samples by column heading. If two samples share a timestamp, the higher value is used.
        times: Selects the time zone for timestamps. `TimeStyle.RELATIVE` is treated as local time.
        separator: A comma or a tab.
        senders: (start time, node) pairs, sorted by time in epoch seconds. If given, a final "Sent by" column names the
            node that measured each row.
    """
    times_s = np.unique(np.concatenate([np.empty(0), *(samples.times_s for samples in columns.values())]))
    table = np.full((len(columns), len(times_s)), np.nan)
    for column, samples in zip(table, columns.values(), strict=True):
        np.fmax.at(column, np.searchsorted(times_s, samples.times_s), samples.values)
    lines = [
        table_line(
            map(plain_numbers, ("Time", *columns, "Time without offset", *["Sent by"] * bool(senders))), separator
        )
    ]
    for at_s, row in zip(times_s.tolist(), table.T, strict=True):
        check_cancelled()
        # Write both forms: the UTC offset may change within the range, but spreadsheets treat times with an offset as
        # text.
        at = moment(round(at_s * 1e6) * 1_000, times)
        values = ("" if math.isnan(value) else repr(value) for value in row.tolist())
        end = separator + table_line([sender_at(senders, at_s) or "unknown"], separator) if senders else "\r\n"
        lines.append(separator.join((at.isoformat(" ", "milliseconds"), *values, spreadsheet_time(at))) + end)
    return "".join(lines)
