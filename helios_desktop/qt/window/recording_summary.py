"""Summarize an entire recording as a headline."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from helios_desktop.core.graphs.definitions import LATENCY
from helios_desktop.core.graphs.graph import GraphRow
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import age_text, count_text, duration_text
from helios_desktop.core.model.incident import NOTICEABLE_S, Certainty, Incident
from helios_desktop.core.model.text_utils import as_sentence, capitalized, names_text
from helios_desktop.core.timeline.historical_health import health_caveats
from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.timeline.loader import Page
from helios_desktop.qt.widgets.heading import Headline
from helios_protocol.timestamps import NS

_SPIKE_RATIO: Final = 10
"""Minimum ratio of peak latency to typical latency for the peak to count as a spike."""
_HINT: Final = "The cards show the end; click a graph for another time."


class Peak(NamedTuple):
    """The highest latency in a recording.

    Attributes:
        text: A phrase such as `Latency peaked at 80 ms`, or "" if there is no data.
        is_spike: Whether the peak is at least ten times the typical value.
    """

    text: str = ""
    is_spike: bool = False


def peak_of(graph: GraphRow) -> Peak:
    """Return the highest value of any line in the graph's time range.

    Return an empty `Peak` if the graph has no data or the highest value is 0.
    """
    rows = (row for row in graph.legend_rows(None) if not row.line.is_total)  # totals predate the recording
    row = max(rows, key=lambda row: row.peak or 0, default=None)
    if row is None or not row.peak:
        return Peak()
    what = "Latency" if graph.definition.key == LATENCY else graph.definition.title
    return Peak(
        f"{what} peaked at {graph.definition.value_text(row.peak)}", row.peak >= _SPIKE_RATIO * (row.usual or row.peak)
    )


def summarize(counts: Mapping[RowKind, int], page: Page, peak: Peak, length_ns: int) -> Headline:
    """Return the headline and explanatory line that summarize a recording.

    The headline reports the most important fact. From highest to lowest priority, the candidates are outages or the
    worst incident, a data gap, a latency spike, and the event counts. The remaining facts go into the explanation.

    Args:
        counts: The number of rows per kind in the whole timeline.
        page: Any timeline page, used for its incidents and periods.
        peak: The peak of the latency graph.
        length_ns: The duration of the recording.
    """
    nouns = {
        RowKind.FAULTS: "fault",
        RowKind.ELECTIONS: "election",
        RowKind.ERRORS: "error",
        RowKind.MEMBERSHIP: "membership change",
    }
    count_texts = [count_text(counts[kind], noun) for kind, noun in nouns.items() if counts.get(kind)]
    totals = names_text(count_texts) if count_texts else ""
    notable_facts = [*health_caveats(page.periods), peak.text if peak.is_spike else "", totals]
    worst = _worst(page.incidents)
    text = worst.headline or next(filter(None, notable_facts), "No incident was recorded")

    facts = dict.fromkeys((worst.title, totals, *notable_facts, peak.text))
    sentences = [f"{fact}." for fact in facts if fact not in ("", text)]
    return Headline(
        text, f"{worst.outage_length}in a recording of {age_text(length_ns)}", " ".join([*sentences, _HINT])
    )


class _WorstIncident(NamedTuple):
    headline: str = ""
    outage_length: str = ""
    title: str = ""


def _worst(incidents: Sequence[Incident]) -> _WorstIncident:
    """Return the phrases that describe a recording's outages and its worst incident.

    The worst incident is the most severe, with ties broken by duration. Only harmful outages count.

    The headline normally gives the effect and number of the outages, and `outage_length` their total duration. If that
    total is too short to notice, or the worst incident is critical but has no outage, the headline is the incident's
    title and `outage_length` is empty.

    All fields are empty if there is no outage and no incident of at least warning severity.
    """
    worst = max(
        incidents, key=lambda incident: (incident.severity, incident.active_ns - incident.since_ns), default=None
    )
    outages = [outage for incident in incidents for outage in incident.outages if outage.is_harmful]
    if worst is None or (worst.severity < Severity.WARNING and not outages):
        return _WorstIncident()

    title = as_sentence(worst.title.past, *worst.nodes).removesuffix(".")
    total_ns = sum(outage.shortest_ns for outage in outages)
    if total_ns < NOTICEABLE_S * NS or (worst.severity is Severity.CRITICAL and not worst.outages):
        return _WorstIncident(headline=title, title=title)

    times = "once" if len(outages) == 1 else count_text(len(outages), "time")
    # The total is only as certain as the least certain outage.
    least_certain = max(outages, key=lambda outage: list(Certainty).index(outage.certainty))
    return _WorstIncident(
        headline=f"{capitalized(least_certain.past_effect, *least_certain.observed)} {times}",
        outage_length=f"for at least {duration_text(total_ns)}, ",
        title=title,
    )
