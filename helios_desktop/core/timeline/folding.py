"""Folds neighbouring routine into one row, and names the days, for lists on a screen. Exports never fold."""

from collections.abc import Iterable
from itertools import groupby
from typing import NamedTuple

from msgspec.structs import replace

from helios_desktop.core.model.formatting import Zone, count_text, date_text, day_text, time_text
from helios_desktop.core.model.sentences import members_text, sorted_names
from helios_desktop.core.timeline.row import Row, RowKind


class Folded(NamedTuple):
    """What a list shows, and the rows that it stands for, in their order: only itself unless it is folded."""

    row: Row
    rows: tuple[Row, ...]


def fold(rows: Iterable[Row], zone: Zone) -> list[Folded]:
    """Fold neighbouring snapshots, and neighbours with the same text, within a day. Rows may be in either order.

    A folded row has the time and the event of its newest row, and the key of its oldest with a prefix.
    """

    def routine(row: Row) -> object:
        if row.event is None or row.duration:
            return row.key
        return date_text(row.at_ns, zone), row.kind, row.kind is RowKind.SNAPSHOTS or row.text

    groups = (tuple(group) for _routine, group in groupby(rows, routine))
    return [Folded(group[0] if len(group) == 1 else _summary(group, zone), group) for group in groups]


def _summary(rows: tuple[Row, ...], zone: Zone) -> Row:
    oldest, newest = sorted((rows[0], rows[-1]), key=lambda row: row.position)
    nodes, since = sorted_names({node for row in rows for node in row.nodes}), f"since {time_text(oldest.at_ns, zone)}"
    row = replace(newest, key=f"folded {oldest.key}", nodes=tuple(nodes))
    if row.kind is RowKind.SNAPSHOTS:
        rest = f"of {members_text(nodes)}, {since}" if nodes else since
        return replace(row, subject=count_text(len(rows), "snapshot"), rest=rest)
    return replace(row, rest=f"{row.rest} ({count_text(len(rows), 'time')} {since})".lstrip())


def day_heading(row: Row, above: Row | None, zone: Zone) -> str:
    """Return the heading above a row, such as `29 Dec`; "" if the row above it is of the same day."""
    if above is not None and date_text(above.at_ns, zone) == date_text(row.at_ns, zone):
        return ""
    return day_text(row.at_ns, zone)
