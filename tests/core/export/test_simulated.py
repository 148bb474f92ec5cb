"""Exports and reports say whether they include simulated data."""

import json
from pathlib import Path

import pytest

from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.exporter import ExportRequest, write_export
from helios_desktop.core.export.formats import Format
from helios_desktop.core.export.report import write_report
from helios_desktop.core.export.summary import SIMULATED_NOTICE
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import Query, RowKind
from helios_protocol.timestamps import NS
from tests.support.journals import START_NS, marked_simulated, status, write_journal

WHOLE_JOURNAL = EventFilter()


def journal_with_simulation(folder: Path, seconds: range) -> Path:
    """Write one run of a minute, in which a simulator replaces the gateway during `seconds`."""
    statuses = [[status(second, commit=10 + second)] for second in range(60)]
    parts = [marked_simulated(part) if second in seconds else part for second, part in enumerate(statuses)]
    write_journal(folder / "a.journal", [observation for part in parts for observation in part])
    return folder / "a.journal"


def says_simulated(journal: Path, file_format: Format, within: EventFilter = WHOLE_JOURNAL) -> bool:
    out = journal.with_suffix(".out")
    query = Query(frozenset({RowKind.OUTAGES}), within)
    write_export(out, EventSource(journal), ExportRequest(file_format, START_NS, query), progress=print)
    text = out.read_text(encoding="utf-8-sig")
    if file_format.is_json:
        return bool(json.loads(text.lstrip("[\n").splitlines()[0])["simulated"])
    return SIMULATED_NOTICE in text


@pytest.mark.parametrize("seconds", [range(0), range(60)])
def test_every_format_and_the_report_say_so(tmp_path: Path, seconds: range) -> None:
    journal = journal_with_simulation(tmp_path, seconds)

    write_report(tmp_path / "report.html", journal, zone=None, progress=print)

    assert {says_simulated(journal, file_format) for file_format in Format} == {bool(seconds)}
    assert (SIMULATED_NOTICE in (tmp_path / "report.html").read_text(encoding="utf-8")) is bool(seconds)


@pytest.mark.parametrize("seconds", [range(20), range(20, 40), range(40, 60)])
def test_simulation_in_part_of_a_run_is_found(tmp_path: Path, seconds: range) -> None:
    assert says_simulated(journal_with_simulation(tmp_path, seconds), Format.MARKDOWN)


def test_range_after_the_simulation_is_real(tmp_path: Path) -> None:
    journal = journal_with_simulation(tmp_path, range(20, 40))

    assert not says_simulated(journal, Format.MARKDOWN, EventFilter(since_ns=START_NS + 45 * NS))
