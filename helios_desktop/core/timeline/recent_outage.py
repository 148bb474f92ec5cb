"""Find the outage that someone should hear of, although the cluster is calm again."""

from collections.abc import Iterable
from typing import Final

from helios_desktop.core.model.outage import NOTICEABLE_S
from helios_desktop.core.text.formatting import Zone, count_days, minute_text, weekday_text
from helios_desktop.core.timeline.row import Row, RowKind
from helios_protocol.timestamps import NS, EpochNs

_RECENT_NS: Final = 86_400 * NS


def worst_recent_outage(rows: Iterable[Row], now_ns: EpochNs, zone: Zone) -> tuple[Row | None, str]:
    """Return the row of the worst noticeable outage of the last 24 hours, and a sentence about it, or None and ""."""
    recent = (row for row in rows if row.kind is RowKind.OUTAGES and now_ns - row.until_ns < _RECENT_NS)
    outages = [(row, row.outage) for row in recent if row.outage and row.outage.shortest_ns >= NOTICEABLE_S * NS]
    if not outages:
        return None, ""
    row, outage = max(outages, key=lambda pair: pair[1].weight)
    day = "Today" if count_days(zone, row.at_ns, now_ns) == 1 else weekday_text(row.at_ns, zone)
    among = f" (worst of {len(outages)})" if len(outages) > 1 else ""
    return row, f"{day} at {minute_text(row.at_ns, zone)}, {outage.phrase}{among}"
