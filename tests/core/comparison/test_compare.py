"""Tests for comparing two ranges of a journal, and for the section that summaries get from it."""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC
from functools import partial
from pathlib import Path

import numpy as np
import pytest

from helios_desktop.core.comparison.compare import History, Obstacle, compare
from helios_desktop.core.comparison.lines import SampledLine, graph_changes
from helios_desktop.core.comparison.ranges import Against, RangePair, range_choices
from helios_desktop.core.comparison.wording import change_cells, range_texts, summary_lines
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, read_header
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.markdown import comparison_markdown
from helios_desktop.core.graphs.definitions import LAG, standard_graphs
from helios_desktop.core.graphs.query import read_periods
from helios_desktop.core.journal.appender import add_note
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.projection.history.series import SeriesKey
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import NS
from tests.support.plain_history import DAY_S, record_plain
from tests.support.reports import real_recording, report, summary_paragraphs

pytestmark = pytest.mark.slow

DEPLOY_S = 1_800_000_000
DEPLOY = DEPLOY_S * NS
SIDES = RangePair((DEPLOY - 600 * NS, DEPLOY), (DEPLOY, DEPLOY + 600 * NS))


def deploy(at_s: int, rng: random.Random) -> dict[str, float]:
    since_s = at_s - DEPLOY_S
    is_after = since_s >= 0
    values = {
        "latency": 6 if is_after else 4,
        "<b>|waiting": 9 if is_after else 1,
        "sockets": rng.gauss(100, 8),
        "backlog": 400 if 100 <= since_s < 130 else 12,
        "errors_total": min(5, max(0, since_s // 60)),
        "calls_total": 10 * at_s,
        "huge": 1e308,
    }
    if since_s % 60 == 0:
        values["by_minute"] = 35 if since_s == 300 else 10 + since_s % 7 / 10
    return values | ({"cache": 3} if is_after else {})


@pytest.fixture(scope="module")
def journal(tmp_path_factory: pytest.TempPathFactory) -> Path:
    runs = [(DEPLOY_S - DAY_S, DEPLOY_S - DAY_S + 300), (DEPLOY_S - 600, DEPLOY_S + 605)]
    path = record_plain(tmp_path_factory.mktemp("compare") / "a.journal", runs, deploy)
    add_note(path, new_note("Deploy", DEPLOY, DEPLOY))
    return path


@contextmanager
def history_of(path: Path) -> Iterator[History]:
    with JournalReader(path) as reader:
        yield History(reader.span_ns(), read_timeline(reader), partial(read_periods, reader))


def test_largest_change_is_first_with_the_numbers_that_decided(journal: Path) -> None:
    with history_of(journal) as history:
        comparison = compare(history, SIDES)

    rows = [tuple(map(plain_numbers, change_cells(change))) for change in comparison.changes]

    assert rows[:5] == [
        ("errors_total (total)", "0", "5", "changed"),
        ("backlog (peak)", "12", "400", "×33.3"),
        ("<b>|waiting", "1", "9", "×9"),
        ("append_entries latency", "4 ms", "6 ms", "+50%"),
        ("cache", "—", "3", "new"),
    ]
    assert {name for name, _before, _after, change in rows[5:] if not change} >= {"sockets", "by_minute", "Commits"}
    assert not any(change.verdict.outcome.is_change for change in comparison.changes[5:])
    assert r"| **\<b\>\|waiting** | 1 | 9 | ×9 |" in comparison_markdown(comparison, UTC)


@pytest.mark.parametrize(
    ("since_s", "until_s", "default"), [(0, 600, Against.DAY), (400, 600, Against.BEFORE), (-600, 0, Against.HALVES)]
)
def test_default_is_the_first_choice_with_data(journal: Path, since_s: int, until_s: int, default: Against) -> None:
    with history_of(journal) as history:
        choices = range_choices((DEPLOY + since_s * NS, DEPLOY + until_s * NS), history.span, UTC)

        assert history.default_choice(choices) is default


def test_ranges_are_named_with_weekday_and_coverage(journal: Path) -> None:
    with history_of(journal) as history:
        comparison = compare(history, range_choices(SIDES.after, history.span, UTC)[Against.DAY])

    assert range_texts(comparison, UTC) == [
        "Before: Thu 14 Jan 08:00 to 08:10 (50% monitored)",
        "After: Fri 15 Jan 08:00 to 08:10",
    ]


def test_too_little_or_reduced_data_is_not_called_unchanged(journal: Path) -> None:
    with history_of(journal) as history:
        short = compare(history, RangePair((DEPLOY - 100 * NS, DEPLOY), (DEPLOY, DEPLOY + 100 * NS)))
        load = history.load
        extremes = replace(history, load=lambda *part: [period._replace(is_reduced=True) for period in load(*part)])
        reduced = compare(extremes, SIDES)

    assert (short.obstacle, short.changes) == (Obstacle.TOO_LITTLE, ())
    assert (reduced.obstacle, reduced.changes) == (Obstacle.REDUCED, ())


def test_summary_and_report_have_the_same_section(journal: Path) -> None:
    markdown = read_header(EventSource(journal), ExportRequest(Format.MARKDOWN, DEPLOY))
    section = plain_numbers(summary_paragraphs(report(journal))["What changed"])

    for text in ("At the note “Deploy”.", "backlog (peak): 12 → 400 (×33.3)", "graphs showed no change"):
        assert text in markdown
        assert text in section
    assert "sockets" not in markdown


def test_burst_is_a_change_and_a_mostly_missing_line_is_not_unchanged(tmp_path: Path) -> None:
    def values(at_s: int, _rng: random.Random) -> dict[str, float]:
        return {"errors_total": 500 * (at_s > DEPLOY_S + 300), "latency": 4}

    with history_of(record_plain(tmp_path / "a.journal", [(DEPLOY_S - 150, DEPLOY_S + 605)], values)) as history:
        rows = list(map(change_cells, compare(history, SIDES).changes))

    assert rows[0] == ("errors_total (total)", "0", "500", "changed")
    assert [change for name, *_values, change in rows if "latency" in name] == ["too little data"]


def test_short_peak_of_a_gauge_sent_on_change_and_a_larger_burst_are_changes(tmp_path: Path) -> None:
    pool = {-3_500: 10, -3_100: 11, -2_000: 10, -1_950: 11, 400: 10, 1_000: 90, 1_030: 10, 2_500: 11, 2_700: 10}

    def values(at_s: int, _rng: random.Random) -> dict[str, float]:
        since_s = at_s - DEPLOY_S
        sent = {"errors_total": (since_s > -900) + 50 * (since_s > 900), "calls_total": 3 * (since_s // 600)}
        if since_s % 300 == 0:
            sent["slow"] = 90 if since_s == 600 else 10
        return sent | ({"pool": pool[since_s]} if since_s in pool else {})

    hours = RangePair((DEPLOY - 3_000 * NS, DEPLOY), (DEPLOY, DEPLOY + 3_000 * NS))
    with history_of(record_plain(tmp_path / "a.journal", [(DEPLOY_S - 3_600, DEPLOY_S + 3_005)], values)) as history:
        changes = compare(history, hours).changes

    changed = [change_cells(change)[:3] for change in changes if change.verdict.outcome.is_change]
    assert changed == [("errors_total (total)", "1", "50"), ("pool (peak)", "11", "90")]


def changed_names(path: Path, ranges: RangePair) -> set[str]:
    with history_of(path) as history:
        return {change.graph.title for change in compare(history, ranges).changes if change.verdict.outcome.is_change}


def test_rare_errors_that_are_sent_on_change_are_no_change(tmp_path: Path) -> None:
    totals = Counter({f"errors{number}_total": 0 for number in range(20)})

    def values(at_s: int, rng: random.Random) -> dict[str, float]:
        names = [name for name in totals if at_s == DEPLOY_S - 1_800 or rng.random() < 0.03]
        totals.update(names)
        return {name: totals[name] for name in names} | {"latency": 4 if at_s < DEPLOY_S else 8}

    path = record_plain(tmp_path / "a.journal", [(DEPLOY_S - 1_800, DEPLOY_S + 1_805)], values)
    names = changed_names(path, RangePair((DEPLOY - 1_800 * NS, DEPLOY), (DEPLOY, DEPLOY + 1_800 * NS)))

    assert "append_entries latency" in names
    assert len(names) <= 5  # a few by chance; as lasting rates, most would be marked


def test_counter_is_judged_only_by_the_growth_that_was_seen(tmp_path: Path) -> None:
    def values(at_s: int, _rng: random.Random) -> dict[str, float]:
        since_s = at_s - DEPLOY_S
        rare = max(0, since_s - 2_400) // 100
        sent = {"steady_total": 10 * at_s, "rare_total": rare, "reset_total": 500 if since_s < 2_700 else 40}
        return sent | ({"by_minute_total": 10 * at_s} if since_s % 60 == 0 else {})

    runs = [(DEPLOY_S - 3_000, DEPLOY_S - 2_700), (DEPLOY_S + 2_400, DEPLOY_S + 3_005)]
    path = record_plain(tmp_path / "a.journal", runs, values)

    assert changed_names(path, RangePair((DEPLOY - 3_000 * NS, DEPLOY), (DEPLOY, DEPLOY + 3_000 * NS))) == {
        "reset_total"
    }


@pytest.mark.parametrize(("lag", "cells"), [(900, ("Lag, node3 against node2", "3", "900", "×300")), (3, None)])
def test_former_leader_is_compared_with_the_earlier_followers(lag: int, cells: tuple[str, ...] | None) -> None:
    def lines(**lags: int) -> dict[SeriesKey, SampledLine]:
        keys = {name: SeriesKey("lag", name, "value") for name in lags}
        (graph,) = (graph for graph in standard_graphs() if graph.key == LAG)
        return {keys[name]: SampledLine(graph, name, np.full(60, float(lags[name]))) for name in lags}

    (change,) = graph_changes(lines(node1=2, node2=3), lines(node1=2, node3=lag))

    assert (change_cells(change) if change.verdict.outcome.is_change else None) == cells


def test_summary_of_days_lists_five_changes(tmp_path: Path) -> None:
    def values(at_s: int, _rng: random.Random) -> dict[str, float]:
        return {f"gauge_{number}": number if at_s > DEPLOY_S - DAY_S else 1 for number in range(2, 9)}

    runs = [(DEPLOY_S - days * DAY_S - 300, DEPLOY_S - days * DAY_S) for days in (4, 2, 0)]
    with history_of(record_plain(tmp_path / "a.journal", runs, values)) as history:
        ranges, *changes, rest = summary_lines(history, [], UTC)
        recent_note = new_note("Now", DEPLOY, DEPLOY - 60 * NS)
        assert not summary_lines(history, [recent_note], UTC)

    assert ranges.startswith("Before: Tue 12 Jan 07:59 to Wed 13 Jan 07:59 (")
    assert [change.partition(":")[0] for change in changes] == [f"gauge_{number}" for number in (8, 7, 6, 5, 4)]
    assert rest == "2 graphs also changed; 1 graph showed no change."


def test_events_of_a_real_cluster_are_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.comparison.compare.MIN_LENGTH_NS", 30 * NS)  # the recording is short
    with history_of(real_recording(tmp_path, "etcd-5")) as history:
        comparison = compare(history, range_choices(history.span, history.span, UTC)[Against.HALVES])
        rows = history.timeline.periods()
        totals = {label: before + after for label, before, after in comparison.counts}

        assert totals["Elections"] == len(history.timeline.elections()) > 0
        assert totals["Outages"] == sum(row.type == "outage" for row in rows) > 0
        assert totals["Restarts"] >= sum(row.fault is not None and row.fault.cause == "stopped" for row in rows) > 0
        assert "WAL fsync" in " ".join(change.graph.title for change in comparison.changes)
