"""Tests for comparing two ranges of a journal, and for the section that summaries get from it."""

import random
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pytest
from msgspec import structs

from helios_desktop.core.comparison.compare import History, compare
from helios_desktop.core.comparison.ranges import Against, RangePair, range_choices
from helios_desktop.core.comparison.wording import change_cells, range_texts
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, read_header
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.markdown import comparison_markdown
from helios_desktop.core.graphs.definitions import GAUGES, LATENCIES, RATES
from helios_desktop.core.graphs.query import read_periods
from helios_desktop.core.journal.appender import add_note
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event import Gap
from helios_desktop.core.text.formatting import plain_numbers
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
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
        ("<b>|waiting", "1", "9", "×9"),
        ("append_entries latency", "4 ms", "6 ms", "+50%"),
        ("errors_total (total)", "0", "5", "changed"),
        ("cache", "—", "3", "new"),
        ("backlog (peak)", "12", "400", "×33.3"),
    ]
    assert {name for name, _before, _after, change in rows[5:] if not change} >= {"sockets", "by_minute", "Commits"}
    assert not any(change.verdict.outcome.is_change for change in comparison.changes[5:])
    table = comparison_markdown(comparison, "prod", UTC)
    assert table.startswith("- Cluster: prod\n")
    assert r"| **\<b\>\|waiting** | 1 | 9 | ×9 |" in table


@pytest.mark.parametrize(("since_s", "until_s", "default"), [(0, 600, Against.DAY), (400, 600, Against.WITHIN)])
def test_default_is_the_first_choice_with_data(journal: Path, since_s: int, until_s: int, default: Against) -> None:
    with history_of(journal) as history:
        choices = range_choices((DEPLOY + since_s * NS, DEPLOY + until_s * NS), history.span, UTC)

        assert history.default_choice(choices) is default


def test_ranges_are_cut_to_the_time_that_both_have(journal: Path) -> None:
    with history_of(journal) as history:
        comparison = compare(history, range_choices(SIDES.after, history.span, UTC)[Against.DAY])

    assert range_texts(comparison, UTC) == ["Before: Thu 14 Jan 08:00 to 08:05", "After: Fri 15 Jan 08:00 to 08:05"]


def test_too_little_or_reduced_data_is_not_called_unchanged(journal: Path) -> None:
    with history_of(journal) as history:
        short = compare(history, RangePair((DEPLOY - 100 * NS, DEPLOY), (DEPLOY, DEPLOY + 100 * NS)))
        load = history.load
        extremes = replace(history, load=lambda *part: [period._replace(is_reduced=True) for period in load(*part)])
        reduced = compare(extremes, SIDES)

    assert short.changes == reduced.changes == ()


def test_summary_and_report_have_the_same_section(journal: Path) -> None:
    markdown = read_header(EventSource(journal), ExportRequest(Format.MARKDOWN, DEPLOY))
    page = report(journal)
    section = plain_numbers(summary_paragraphs(page)["What changed"])

    for text in ("waiting: 1 → 9 (×9), at about Fri 15 Jan 08:00, near the note “Deploy”", "No change in "):
        assert text in markdown
        assert text in section
    assert "sockets" not in markdown
    assert "<b>|waiting" in " ".join(name.text for name in page.all(class_="graph-name"))
    assert {mark.attributes["title"] for mark in page.all(class_="noted")} == {"Deploy"}


def test_burst_is_a_change_and_a_mostly_missing_line_is_not_unchanged(tmp_path: Path) -> None:
    def values(at_s: int, _rng: random.Random) -> dict[str, float]:
        return {"errors_total": 500 * (at_s > DEPLOY_S + 300)} | ({"latency": 4} if at_s > DEPLOY_S - 150 else {})

    with history_of(record_plain(tmp_path / "a.journal", [(DEPLOY_S - 600, DEPLOY_S + 605)], values)) as history:
        rows = list(map(change_cells, compare(history, SIDES).changes))

    assert rows[0] == ("errors_total (total)", "0", "500", "changed")
    assert [change for name, *_values, change in rows if "latency" in name] == ["not compared"]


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
        rare = max(0, since_s - 2_400) // 50
        sent = {"steady_total": 10 * at_s, "rare_total": rare}
        return sent | ({"by_minute_total": 10 * at_s} if since_s % 60 == 0 else {})

    runs = [(DEPLOY_S - 600, DEPLOY_S - 200), (DEPLOY_S + 2_400, DEPLOY_S + 3_005)]
    path = record_plain(tmp_path / "a.journal", runs, values)

    assert changed_names(path, RangePair((DEPLOY - 3_000 * NS, DEPLOY), (DEPLOY, DEPLOY + 3_000 * NS))) == {
        "rare_total"
    }


@pytest.mark.parametrize(
    ("quantity", "values", "texts"),
    [
        (LATENCIES, (0.8, 4), ["0.8 ms", "4 ms"]),
        (LATENCIES, (2.5, 2_500), ["2.5 ms", "2,500 ms"]),
        (GAUGES, (900, 25_000), ["900", "25,000"]),
        (GAUGES, (9e8, 1.8e9), ["0.9 G", "1.8 G"]),
        (RATES, (0.005, 0.5), ["18/h", "1,800/h"]),
        (RATES, (0, 1 / 43_200), ["0/day", "2/day"]),
        (RATES, (None, 0), ["—", "0/s"]),
    ],
)
def test_both_cells_have_one_unit(quantity, values, texts) -> None:
    assert list(map(plain_numbers, quantity.texts_in_one_unit(values))) == texts


@pytest.mark.parametrize(("is_off", "counts"), [(False, [("Outages", 1, 0)]), (True, [])])
def test_count_needs_both_ranges_to_observe_it(journal: Path, is_off: bool, counts: list) -> None:
    outage = SimpleNamespace(
        at_ns=DEPLOY - 60 * NS, outage=SimpleNamespace(is_harmful=True), kind=None, spike=None, fault=None
    )
    timeline = SimpleNamespace(periods=lambda: [outage], all_elections=list, counts=lambda *_filter: Counter())
    off_spans = (Gap(observer="", cause="topic_off", since_ns=DEPLOY, topic=Topic.STATUS),) * is_off
    with history_of(journal) as history:

        def load(*part):
            return [one._replace(state=structs.replace(one.state, off_spans=off_spans)) for one in history.load(*part)]

        assert compare(History(history.span, timeline, load), SIDES).counts == counts


def test_events_of_a_real_cluster_are_counted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.comparison.compare.MIN_LENGTH_NS", 30 * NS)  # the recording is short
    with history_of(real_recording(tmp_path, "etcd-5")) as history:
        middle = sum(history.span) // 2
        comparison = compare(history, RangePair((2 * middle - history.span[1], middle), (middle, history.span[1])))
        rows = history.timeline.periods()
        totals = {label: before + after for label, before, after in comparison.counts}

        assert totals["Elections"] == len(history.timeline.elections()) > 0
        assert totals["Outages"] == sum(row.type == "outage" for row in rows) > 0
        assert totals["Restarts"] >= sum(row.fault is not None and row.fault.cause == "stopped" for row in rows) > 0
        titles = {change.graph.title for change in comparison.changes}
        assert "WAL fsync p99" in titles
        assert any(key.name == "history" for key in history.load(*history.span)[0].series)
        assert "History" not in titles
