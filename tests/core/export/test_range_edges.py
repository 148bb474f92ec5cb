"""Tests for notes, gaps and runs at the edges of an exported range, which includes its start and excludes its end."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from helios_desktop.core.export import report as report_module
from helios_desktop.core.export.event_source import EventSource
from helios_desktop.core.export.metadata import ExportMetadata, notes_record, read_meta, span_record, states_of
from helios_desktop.core.export.progress import Job
from helios_desktop.core.export.report_loader import read_range
from helios_desktop.core.journal.appender import add_note
from helios_desktop.core.journal.gaps import BETWEEN_RUNS
from helios_desktop.core.journal.notes import Note
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.timeline.row import Query
from tests.support.reducer_driver import NS, START_S, STOPPED, THREE, ReducerDriver
from tests.support.reports import event_row_texts, record, report, section, summary_paragraphs


def ns(second: int) -> int:
    return (START_S + second) * NS


def run_from(start_s: int, stopped: tuple[str, ...] = ()) -> ReducerDriver:
    """Play a 6 s run with statuses at 0, 2 and 4 s. The nodes in `stopped` stop at 2 s."""
    driver = ReducerDriver()
    driver.now_ns = ns(start_s)
    driver.live(*THREE)
    driver.beat()
    driver.wait(2)
    for node in stopped:
        driver.frame(node, "error", STOPPED)
    for _status in range(2):
        driver.beat(but=stopped)
        driver.wait(2)
    return driver


@pytest.fixture(scope="module")
def healthy_runs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Record runs from 0 to 6 s and from 50 to 56 s, with notes around 3 s and 53 s."""
    path = record(tmp_path_factory.mktemp("edges") / "a.helios", run_from(0).observations, run_from(50).observations)
    notes: dict[str, tuple[int, int | None]] = {
        "ends before": (ns(1), ns(3) - 1),
        "ends at start": (ns(2), ns(3)),
        "before": (ns(3) - 1, None),
        "at start": (ns(3), None),
        "crosses end": (ns(52), ns(55)),
        "at end": (ns(53), None),
    }
    for number, (text, (at_ns, until_ns)) in enumerate(notes.items(), 1):
        add_note(path, Note(number, at_ns, until_ns, None, text, ns(59)))
    return path


@pytest.fixture(scope="module")
def failing_runs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Record a run that ends with node2 down, and a later run that ends with node3 down."""
    path = tmp_path_factory.mktemp("edges") / "unnamed.helios"
    return record(path, run_from(0, ("node2",)).observations, run_from(50, ("node3",)).observations, about={})


def meta_of(path: Path, since_ns: int | None, until_ns: int | None) -> ExportMetadata:
    with EventSource(path).open(Query(filter=EventFilter(since_ns=since_ns, until_ns=until_ns))) as reader:
        return read_meta(reader, exported_at_ns=ns(99))


def test_metadata_has_overlapping_notes_and_gaps(healthy_runs: Path) -> None:
    meta = meta_of(healthy_runs, ns(3), ns(53))
    assert [note.text for note in meta.notes] == ["ends at start", "at start", "crosses end"]
    assert notes_record(meta.notes)[0] == {
        "at": "2027-01-15T08:00:02.000000000Z",
        "until": "2027-01-15T08:00:03.000000000Z",
        "text": "ends at start",
        "written_at": "2027-01-15T08:00:59.000000000Z",
    }
    assert [span_record(gap) for gap in meta.unrecorded] == [
        {
            "since": "2027-01-15T08:00:06.000000000Z",
            "until": "2027-01-15T08:00:50.000000000Z",
            "reason": BETWEEN_RUNS,
            "lost": 0,
        }
    ]


@pytest.mark.parametrize(
    ("since_ns", "until_ns", "span_ns", "gap_count"),
    [
        (None, ns(6), (ns(0), ns(6)), 0),
        (ns(-9), ns(6) + 1, (ns(0), ns(6) + 1), 1),
        (ns(49), ns(99), (ns(49), ns(56)), 1),
        (ns(56), None, (ns(56), ns(56)), 0),
        (ns(56) + 1, None, None, 0),
    ],
    ids=["until gap", "into gap", "from gap", "last instant", "after recording"],
)
def test_metadata_is_clipped_to_recording(
    healthy_runs: Path, since_ns: int | None, until_ns: int | None, span_ns: tuple[int, int] | None, gap_count: int
) -> None:
    meta = meta_of(healthy_runs, since_ns, until_ns)
    assert meta.span_ns == span_ns
    assert len(meta.unrecorded) == gap_count


@pytest.mark.parametrize(("since_s", "until_s", "ends_s"), [(0, 50, [6]), (6, 53, [6, 52]), (50, 99, [56])])
def test_each_run_in_range_has_final_state(healthy_runs: Path, since_s: int, until_s: int, ends_s: list[int]) -> None:
    with JournalReader(healthy_runs) as reader:
        states = states_of(reader, EventFilter(since_ns=ns(since_s), until_ns=ns(until_s)))
    assert [state.now_ns for state in states] == [ns(second) for second in ends_s]


@pytest.mark.parametrize(
    ("requested", "span", "runs"),
    [
        ((ns(-9), ns(99)), (ns(0), ns(56) + 1), [(ns(0), ns(6)), (ns(50), ns(56))]),
        ((ns(3), ns(53)), (ns(3), ns(53)), [(ns(3), ns(6)), (ns(50), ns(53))]),
        ((ns(3), ns(30)), (ns(3), ns(30)), [(ns(3), ns(6))]),
        ((ns(56) + 1, None), (ns(56) + 1, ns(56) + 2), []),
    ],
    ids=["everything", "within runs", "into gap", "after recording"],
)
def test_report_runs_are_clipped(
    healthy_runs: Path, requested: tuple[int, int | None], span: tuple[int, int], runs: list[tuple[int, int]]
) -> None:
    with read_range(healthy_runs, *requested, Job(lambda _share: None)) as recorded:
        assert recorded.span == span
        assert [(run.since_ns, run.until_ns) for run in recorded.history.runs] == runs


def test_report_has_notes_gaps_and_messages_of_both_runs(healthy_runs: Path) -> None:
    page = report(healthy_runs, since_ns=ns(3), until_ns=ns(53))
    assert [note.text for note in page.all("b", class_="note")] == ["ends at start", "at start", "crosses end"]
    assert page.one("footer").text == "Source: 3 gateways, 9 messages, 1 gap"
    assert summary_paragraphs(page)["Title"] == "No data for 44 s"
    assert summary_paragraphs(page)["Impact"].startswith("No outage was recorded.")

    gaps, quality = section(page, "Data quality").all("tbody")
    assert gaps.text == "everything the cluster was not being monitored 08:00:06 44 s"
    assert [row.text.split()[:2] for row in quality.all("tr")] == [[node, "5"] for node in THREE]


def test_only_last_run_has_ongoing_incident(failing_runs: Path) -> None:
    with read_range(failing_runs, None, None, Job(lambda _share: None)) as recorded:
        history = recorded.history
    incidents = sorted(history.incidents, key=lambda item: item.seen_ns)
    assert [(item.incident.nodes, item.incident.key in history.ongoing, item.seen_ns) for item in incidents] == [
        (("node2",), False, ns(6)),
        (("node3",), True, ns(56)),
    ]


def test_report_describes_incidents_of_both_runs(failing_runs: Path) -> None:
    page = report(failing_runs)
    assert page.one("p", class_="top").one("b").text == "unnamed"
    assert page.one("header").classes() == {"degraded"}
    assert [article.one("h2").text for article in page.all("article")] == [
        "node2 was down for at least 3 s",
        "node3 is down (4 s so far)",
    ]
    assert event_row_texts(page)[:3] == [
        "08:00:02 node2 was down. End not recorded. · unknown · > 3 s",
        "08:00:02 node2 reported an error: Failed to retrieve cluster status",
        "08:00:06 No data. The cluster was not being monitored. · 08:00:50 · 44 s",
    ]
    symbols = [symbol.attributes["class"] for symbol in section(page, "What happened").all("svg")]
    assert symbols[:3] == ["sign lost", "sign back", "sign gap"]


def test_report_about_incident_of_earlier_run(failing_runs: Path) -> None:
    (incident,) = run_from(0, ("node2",)).state.open_incidents
    page = report(failing_runs, about=incident.key)
    assert page.all("article") == []
    assert page.one("h1").text == "node2 was down for at least 3 s"
    assert page.one("header").classes() == set()


@pytest.fixture(scope="module")
def resolved_fault(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Record a run in which node2 stops at 2 s, answers again at 10 s, and is then healthy for a minute."""
    driver = run_from(0, ("node2",))
    for stopped in [("node2",)] * 2 + [()] * 30:
        driver.beat(but=stopped)
        driver.wait(2)
    return record(tmp_path_factory.mktemp("edges") / "resolved.helios", driver.observations)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("since_s", "until_s", "period", "tint"),
    [
        (5, 70, "15 Jan, 08:00:02 to 08:00:11 UTC. Resolved.", set()),
        (0, 8, "Since 15 Jan, 08:00:02 UTC. Ongoing.", {"degraded"}),
        (5, 8, "Since 15 Jan, 08:00:02 UTC. Ongoing.", {"degraded"}),
        (0, 13, "15 Jan, 08:00:02 to 08:00:11 UTC. Resolved.", set()),
    ],
    ids=["begins inside", "ends inside", "lies inside", "ends while recovering"],
)
def test_report_of_range_that_cuts_an_incident(
    resolved_fault: Path, monkeypatch: pytest.MonkeyPatch, since_s: int, until_s: int, period: str, tint: set[str]
) -> None:
    render = Mock(wraps=report_module.render)
    monkeypatch.setattr(report_module, "render", render)

    page = report(resolved_fault, since_ns=ns(since_s), until_ns=ns(until_s))

    ((description, _chart),) = render.call_args.args[0]["descriptions"]
    assert description.period == period
    assert page.one("header").classes() == tint


@pytest.mark.slow
def test_incident_of_stopped_run_is_not_called_resolved(failing_runs: Path) -> None:
    earlier, later = report(failing_runs).all("article")
    assert "08:00:02 UTC. End not recorded." in earlier.text
    assert "08:00:52 UTC. Ongoing." in later.text
