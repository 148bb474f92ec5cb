"""The side panel page that compares the graphs' time range with an earlier one."""

import html
from collections.abc import Mapping, Sequence
from functools import partial
from typing import NamedTuple

from PySide6.QtCore import Signal

from helios_desktop.core.comparison.changes import GraphChange
from helios_desktop.core.comparison.compare import Comparison, History, compare
from helios_desktop.core.comparison.ranges import MIN_LENGTH_NS, Against, RangePair, around_note, range_choices
from helios_desktop.core.comparison.wording import (
    COMPARISON_HEAD,
    change_cells,
    onset_range,
    onset_text,
    range_texts,
    tally_text,
)
from helios_desktop.core.export.event_source import EventSource, source_of
from helios_desktop.core.export.markdown import comparison_markdown
from helios_desktop.core.export.metadata import recorded_span
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.query import copy_of_memory, read_periods
from helios_desktop.core.journal.files import RecordingError
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.monitor.cluster_source import ClusterSource
from helios_desktop.core.system.threads import Progress, run_with_progress
from helios_desktop.core.text.formatting import Zone, clock_style
from helios_desktop.core.timeline.row import Query
from helios_desktop.qt.graphs.breach_graph import show_marked
from helios_desktop.qt.graphs.panel import GraphsPanel
from helios_desktop.qt.inspector.details_page import DetailsPage, caption, paragraph
from helios_desktop.qt.widgets.clipboard import copy_to_clipboard
from helios_protocol.timestamps import NS
from helios_system.tasks import LatestTask, Tasks


class _Request(NamedTuple):
    shown: RangeNs
    zone: Zone
    note: Note | None
    against: Against | None


class _Result(NamedTuple):
    choices: Mapping[Against, RangePair]
    against: Against
    comparison: Comparison
    starts_too_early: bool
    notes: Sequence[Note]


class ComparePage(DetailsPage):
    """A table of every graph and of event counts, before and after. It is computed once per chosen range."""

    graph_shown = Signal()

    def __init__(self, charts: GraphsPanel, tasks: Tasks) -> None:
        super().__init__(charts.view, "Compare")
        self._charts = charts
        self._loading = LatestTask(tasks)
        self._note: Note | None = None
        self._against: Against | None = None
        self._computed_for: object = None
        self._result: _Result | None = None
        self._shown: RangeNs = 0, 0
        self._problem = ""
        self._percent = 0
        self._is_showing_line = False

        self._copy = self.add_button("Copy as Markdown", self._copy_markdown)
        self.followed.connect(self._follow_link)
        charts.view.navigator.navigation_changed.connect(self._follow_range)
        charts.range.length_changed.connect(self._follow_range)

    def open(self, note: Note | None = None) -> None:
        """Open the page for the graphs' range, or for both sides of a note, which the graphs then show."""
        if note is not None:
            first_s, last_s = self._charts.range.limits
            sides = around_note(note, (round(first_s * NS), round(last_s * NS)))
            if sides.length_ns >= MIN_LENGTH_NS:
                self._charts.range.select(sides.before[0] / NS, sides.after[1] / NS)
        self._computed_for = None
        self._note = note
        self._against = None if note is None else Against.BEFORE
        self._view.navigator.open_page("compare")
        self._follow_range()

    def _follow_range(self) -> None:
        view = self._view
        if view.nav_state.page != "compare" or view.source is None:
            self._loading.cancel()
            self._computed_for = None
            return

        chosen = view.nav_state.zoom_s, view.nav_state.length_s, self._charts.range.length_s
        if self._is_showing_line:  # the table stays as it is
            self._computed_for = chosen
        elif chosen != self._computed_for:
            if self._computed_for is not None:
                self._note = self._against = None
            self._computed_for = chosen
            since_s, until_s = self._charts.range.visible(view.end_ns, columns=NS)  # not rounded to pixels
            self._shown = round(since_s * NS), round(until_s * NS)
            self._start(view.source)

    def _start(self, source: ClusterSource) -> None:
        self._result = None
        self._percent = 0
        self._problem = ""
        request = _Request(self._shown, clock_style(self._view.times), self._note, self._against)
        self._loading.start(self._load(source, request))
        self.redraw()

    async def _load(self, source: ClusterSource, request: _Request) -> None:
        if self._view.live is not None:
            await self._view.live.flush_recording()
        events = source_of(source)
        memory = copy_of_memory(source) if events.path is None else None
        try:
            self._result = await run_with_progress(partial(_compute, events, memory, request), progress=self._advance)
        except RecordingError as error:
            self._problem = str(error)
        self.redraw()

    def _advance(self, share: float) -> None:
        self._percent = round(100 * share)
        self.redraw()

    def make_body(self) -> str:
        """Return the choice of the earlier range, both ranges and the table."""
        view = self._view
        result = self._result
        self._copy.setVisible(result is not None and bool(result.comparison.changes))
        if result is None:
            return (
                caption(self._problem) or f"<p>Comparing… {self._percent}% &nbsp;{self._link('cancel:', 'Cancel')}</p>"
            )

        comparison = result.comparison
        zone = clock_style(view.times)
        tally = paragraph("", text) if (text := tally_text(comparison)) else ""
        body = self._choices(result) + ("" if comparison.changed else tally)
        body += "".join(map(caption, range_texts(comparison, zone)))
        if result.starts_too_early and view.live is not None and view.live.is_relayed:
            body += caption("This window has only the recorder's last 24\N{NO-BREAK SPACE}h.")
        if not comparison.changes:
            needs = "the range needs at least 4" if comparison.ranges.is_within else "both ranges need the same 2"
            return body + paragraph("", f"Too little data: {needs}\N{NO-BREAK SPACE}min.")
        return body + self._table(result, zone) + (tally if comparison.changed else "")

    def _table(self, result: _Result, zone: Zone) -> str:
        comparison = result.comparison
        rows = [_row(COMPARISON_HEAD, is_dimmed=True)]
        for number, change in enumerate(comparison.changes):
            name, *values = change_cells(change)
            is_dimmed = not change.verdict.outcome.is_change
            rows.append(_row([self._view.names.shorten(name), *values], is_dimmed=is_dimmed, link=f"graph:{number}"))
            if when := onset_text(comparison, change, zone, result.notes):
                rows.append(
                    f'<tr><td colspan="4" class="value" style="padding:0 0 6px 12px">{html.escape(when)}</td></tr>'
                )
        if comparison.counts:
            rows.append(_row(("Count", "Before", "After", ""), is_dimmed=True))
        rows += (_row((label, f"{old:,}", f"{new:,}", ""), is_dimmed=False) for label, old, new in comparison.counts)
        return f'<table width="100%" cellspacing="0" cellpadding="0">{"".join(rows)}</table>'

    def _choices(self, result: _Result) -> str:
        links = []
        for against in result.choices:
            label = against.replace(" ", "&nbsp;")
            links.append(
                f"<b>{label}</b>" if against is result.against else self._link(f"against:{against.name}", label)
            )
        return f"<p>{' · '.join(links)}</p>"

    def _link(self, target: str, label: str) -> str:
        return f'<a style="color:{self._view.theme.accent.name()}" href="{target}">{label}</a>'

    def _follow_link(self, link: str) -> None:
        kind, _colon, name = link.partition(":")
        if kind == "cancel":
            self._view.navigator.open_page(None)
        elif kind == "against" and self._view.source is not None:
            self._against = Against[name]
            self._start(self._view.source)
        elif self._result is not None:
            change = self._result.comparison.changes[int(name)]
            self._is_showing_line = True
            show_marked(self._charts, change.graph.identity, *_marked_range(self._result.comparison, change))
            self._is_showing_line = False
            self.graph_shown.emit()

    def _copy_markdown(self) -> None:
        if (result := self._result) is not None and (source := self._view.source) is not None:
            zone = clock_style(self._view.times)
            copy_to_clipboard(comparison_markdown(result.comparison, source.config.name, zone, result.notes))


def _marked_range(comparison: Comparison, change: GraphChange) -> tuple[RangeNs, dict[str, RangeNs]]:
    """Return the range in which to show a change, and what to mark there."""
    before, after = ranges = comparison.ranges
    if ranges.is_within:
        began = onset_range(comparison, change)
        return after, {"Change began": began} if began else {}
    if 2 * ranges.length_ns < (after[1] - before[0]) / 4:  # they would be slivers
        return after, {"After": after}
    return (before[0], after[1]), {"Before": before, "After": after}


def _compute(events: EventSource, memory: GraphPeriod | None, request: _Request, progress: Progress) -> _Result:
    with events.open(Query()) as opened:
        span = recorded_span(opened) or request.shown
        if opened.reader is not None:
            history = History(span, opened.timeline, partial(read_periods, opened.reader))
        else:
            periods = [] if memory is None else [memory]
            history = History((memory.since_ns, span[1]) if memory else span, opened.timeline, lambda *_part: periods)

        choices = range_choices(request.shown, history.span, request.zone, request.note)
        against = request.against if request.against in choices else history.default_choice(choices)
        preferred = choices.get(request.against or Against.DAY, choices[against])
        comparison = compare(history, choices[against], progress)
        return _Result(choices, against, comparison, preferred.before[0] < history.span[0], opened.timeline.notes())


def _row(cells: Sequence[str], *, is_dimmed: bool, link: str = "") -> str:
    name, *values = map(html.escape, cells)
    style = "faint" if is_dimmed else "value"
    name = f'<span class="{style}">{name}</span>'
    places = ['align="right"'] * len(values)
    if not values[0]:  # a line that did not change within one range has one value
        values, places = values[1:], ['align="center" colspan="2"', places[0]]
    texts = "".join(
        f'<td {place} class="{style}">&nbsp;&nbsp;{value}</td>' for place, value in zip(places, values, strict=True)
    )
    return f"""<tr><td>{f'<a href="{link}">{name}</a>' if link else name}</td>{texts}</tr>"""
