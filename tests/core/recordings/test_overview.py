"""The overview of a recording: leaders, missing data, number of events, and critical events."""

from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.journal.database import open_journal, open_recording
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.journal.search import latest_events
from helios_desktop.core.journal.writer import RecordingGap, Writer
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.overview import Missing, MissingPeriod, OverviewReader, RecordingOverview
from helios_desktop.core.recordings.state_at import EmptyError
from tests.core.journal.stream import APART_NS, ObservationStream
from tests.support.fakes import NS, START_S, FakeCluster
from tests.support.recordings import BETWEEN_S, FIRST_RUN_S, begin, elect, go_on


def overview_of(path: Path, view: tuple[int, int] | None = None) -> RecordingOverview:
    with closing(OverviewReader(path)) as overview_reader:
        return overview_reader.read(view)


async def test_overview_shows_leaders_and_leaderless_periods_of_all_runs(path: Path) -> None:
    survey = overview_of(path)
    assert [(lead.leader, lead.term) for lead in survey.leads] == [
        ("node1", 4),
        ("node1", 4),
        ("node2", 5),
    ]
    second_ns = (START_S + FIRST_RUN_S + BETWEEN_S) * NS
    assert survey.leads[1].since_ns == second_ns
    assert survey.is_whole


async def test_overview_marks_the_time_between_two_runs_as_missing(path: Path) -> None:
    survey = overview_of(path)
    begin_ns, end_ns = ((START_S + FIRST_RUN_S) * NS, (START_S + FIRST_RUN_S + BETWEEN_S) * NS)
    assert [blind for blind in survey.missing_periods if blind.why is Missing.NOT_RUNNING] == [
        MissingPeriod(begin_ns, end_ns, Missing.NOT_RUNNING)
    ]


async def test_overview_shows_gaps_and_periods_without_data(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    fake = await begin(path)
    fake.go_live()
    go_on(fake, 20)
    lost_ns = fake.now_ns
    for node in ("node1", "node2", "node3"):
        fake.phase(node, Phase.BACKOFF, Cause.REFUSED, attempt=1)
    fake.now_s += 40
    fake.tick()
    fake.go_live()
    go_on(fake, 5)
    await fake.monitor.close_recording()
    connection = open_journal(path)
    Writer(connection).write([RecordingGap(lost_ns - 9 * NS, lost_ns - 8 * NS, "disk full", 3)])
    connection.close()
    survey = overview_of(path)
    unrecorded, blind_spans = survey.missing_periods
    assert unrecorded == MissingPeriod(lost_ns - 9 * NS, lost_ns - 8 * NS, Missing.NOT_RECORDED, "disk full")
    assert (blind_spans.why, blind_spans.until_ns) == (Missing.NO_DATA, lost_ns + 40 * NS)
    assert lost_ns - 5 * NS <= blind_spans.since_ns <= lost_ns
    assert [lead.leader for lead in survey.leads] == ["node1", "node1"]


async def test_each_event_and_critical_event_is_counted_once(path: Path) -> None:
    with JournalReader(path) as reader:
        numbers = latest_events(reader, EventFilter(), 10_000)
        rows = reader.rows(numbers).values()
    survey = overview_of(path)
    problems = sorted(row.at_ns for row in rows if row.severity is Severity.CRITICAL)
    assert int(survey.density.counts.sum()) == len(numbers)
    assert int(survey.density.problems.sum()) == len(problems) > 0
    assert survey.problems.tolist() == problems
    for row in rows:
        part = (row.at_ns - survey.density.since_ns) // survey.density.width_ns
        assert survey.density.counts[part] > 0


async def test_only_the_visible_range_is_counted(path: Path) -> None:
    since_ns, until_ns = START_S * NS + 10 * NS, START_S * NS + 20 * NS
    survey = overview_of(path, (since_ns, until_ns))
    with JournalReader(path) as reader:
        chosen = EventFilter(since_ns=since_ns, until_ns=until_ns)
        assert int(survey.density.counts.sum()) == len(latest_events(reader, chosen, 10_000))
    assert survey.density.width_ns < NS


async def test_overview_of_a_growing_journal_is_updated(tmp_path: Path) -> None:
    path = tmp_path / "a.journal"
    first = await begin(path)
    first.go_live()
    go_on(first, 10)
    await first.monitor.close_recording()
    overview_reader = OverviewReader(path)
    overview_reader.read()
    second = await begin(path, START_S + 100)
    second.go_live()
    go_on(second, 10)
    elect(second)
    await second.monitor.close_recording()
    again, fresh = overview_reader.read(), overview_of(path)
    overview_reader.close()
    assert (again.leads, again.missing_periods) == (fresh.leads, fresh.missing_periods)
    assert again.density.counts.tolist() == fresh.density.counts.tolist()
    assert again.problems.tolist() == fresh.problems.tolist()


async def test_overview_uses_the_state_of_the_active_recorder(path: Path, fake: FakeCluster) -> None:
    overview_reader = OverviewReader(path)
    folded, from_state = overview_reader.read(), overview_reader.read(None, fake.monitor.state)
    overview_reader.close()
    assert from_state.leads == folded.leads


async def test_runs_are_read_in_parts_the_latest_first(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.recordings.overview.MAX_SCAN_S", -1.0)
    overview_reader = OverviewReader(path)
    first = overview_reader.read()
    assert not first.is_whole
    assert [lead.leader for lead in first.leads] == ["node1", "node2"]
    monkeypatch.setattr("helios_desktop.core.recordings.overview.MAX_SCAN_S", 1.0)
    assert overview_reader.read().is_whole
    overview_reader.close()


async def test_many_events_are_spread_over_their_chunks(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.recordings.overview.COUNTED_EVENTS", 10)
    survey = overview_of(path)
    with JournalReader(path) as reader:
        count = len(latest_events(reader, EventFilter(), 10_000))
    assert survey.density.counts.max() < count / 10
    # Critical events are counted at their own time, even if the even spread has none there.
    assert count <= survey.density.counts.sum() <= count + survey.density.problems.sum()


async def test_older_leaders_are_read_from_earlier_states(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in ("core.cluster.view", "core.cluster.history.roles"):
        monkeypatch.setattr(f"helios_desktop.{module}.MAX_SPANS", 4)
    fake = await begin(tmp_path / "a.journal")
    fake.go_live()
    for term in range(5, 16):
        fake.now_s += 2
        leader = f"node{term % 3 + 1}"
        for node in ("node1", "node2", "node3"):
            fake.status(node, leader=leader, term=term)
    fake.wait(1)
    await fake.monitor.close_recording()
    assert len(fake.monitor.state.leaderships) == 4
    survey = overview_of(tmp_path / "a.journal")
    assert [lead.term for lead in survey.leads if lead.leader is not None] == list(range(4, 16))


def test_overview_of_an_empty_file_is_an_error(tmp_path: Path) -> None:
    open_recording(tmp_path / "a.helios").close()
    with pytest.raises(EmptyError):
        overview_of(tmp_path / "a.helios")


def test_events_at_absurd_times_are_counted(tmp_path: Path) -> None:
    path, stream = tmp_path / "a.journal", ObservationStream()
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(-(2**63), 1, "test", 1)
        for at_ns in (-(2**63), 0, 2**63 - 1):
            stream.now_ns = at_ns - APART_NS
            writer.write([stream.frame()])
    overview_reader = OverviewReader(path)
    for view in (None, (-(2**64), 2**64)):
        assert overview_reader.read(view).density.counts.sum() == 3
    overview_reader.close()
