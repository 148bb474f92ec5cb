"""The timeline's feed: one list of the events in memory and in the journal, with a limited number of rows."""

import json
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path

import pytest
from PySide6.QtCore import QObject
from PySide6.QtTest import QSignalSpy
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.history.event_log import EventLog
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.events import plain_event
from helios_desktop.core.journal.search import SearchPage
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.event_filter import EventFilter, PatternError
from helios_desktop.core.model.formatting import TimeStyle
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.timeline import event_feed
from helios_desktop.qt.timeline.event_feed import EventFeed
from helios_desktop.qt.timeline.event_model import TimelineModel
from helios_desktop.qt.timeline.jumps import Jumps
from helios_desktop.qt.view import ViewContext
from tests.qt.recorded import START_NS, Recorded, Recording

CONFIG = ClusterConfig("Demo", (parse_address("http://127.0.0.1:8080"),), Credentials())
ALL = EventFilter()


def event(number: int, event_type: str = "error", text: str = "") -> Event:
    data = {"error": text or f"fault {number}"}
    raw = json.dumps({"type": event_type, "data": data})
    return plain_event(Observation("gw1:80", 1, START_NS + number * 1_000_000_000, Kind.FRAME, raw), "node1")


class FeedScene:
    """A feed, and a journal with the first of its events."""

    def __init__(self, folder: Path, parent: QObject) -> None:
        self.path = folder / "test.journal"
        self.recording = Recording(self.path)
        self.model = TimelineModel(ViewContext(DARK, TimeStyle.UTC), parent)
        moving: Callable[[], AbstractContextManager[None]] = nullcontext
        self.feed = EventFeed(self.model, moving, parent)
        self.jumps = Jumps(self.feed)
        self.found: list[int] = []

    def replay(self) -> Recorded:
        """Return a source that has all events in the file."""
        return Recorded(CONFIG, self.path)

    def live(self, events: list[Event], capacity: int) -> Recorded:
        """Record these events, and keep the last ones in memory, too."""
        self.recording.add(events)
        log = EventLog(capacity, start=1)
        log.extend(events)
        watched = Recorded(CONFIG, self.path, log)
        watched.recording = self.recording.status
        return watched

    @property
    def numbers(self) -> list[int]:
        """The events in the list."""
        return list(self.model.rows.numbers)


@pytest.fixture
def scene(tmp_path: Path, qtbot: QtBot) -> Iterator[FeedScene]:
    parent = QObject()
    made = FeedScene(tmp_path, parent)
    yield made
    worker = made.feed.worker
    made.feed.close()
    if worker is not None:
        worker.join(10)
    made.recording.close()


def wait(qtbot: QtBot, scene: FeedScene) -> None:
    qtbot.waitUntil(lambda: not scene.feed.is_searching)


def wait_for_more(qtbot: QtBot, scene: FeedScene, high: int) -> None:
    qtbot.waitUntil(lambda: scene.feed.high != high)


def test_rows_of_memory_and_of_the_file_are_one_list(scene: FeedScene, qtbot: QtBot) -> None:
    watched = scene.live([event(n) for n in range(500)], capacity=50)
    scene.feed.show(watched, ALL)
    # The newest events are shown immediately, and the rest is loaded automatically.
    assert scene.numbers[-1] == 500
    wait(qtbot, scene)
    assert scene.numbers == list(range(1, 501))
    assert [row.summary for row in map(scene.model.row_at, (0, 499)) if row] == ["fault 0", "fault 499"]


@pytest.mark.parametrize(
    "chosen",
    [
        EventFilter(text="fault 7"),
        EventFilter(text="fau"),
        EventFilter(pattern=r"fault \d7$"),
        EventFilter(hidden_types=frozenset({"pong"})),
        EventFilter(since_ns=START_NS + 40_000_000_000, until_ns=START_NS + 160_000_000_000),
    ],
)
def test_filters_apply_to_memory_and_file(scene: FeedScene, qtbot: QtBot, chosen: EventFilter) -> None:
    events = [event(n, "pong" if n % 3 else "error") for n in range(200)]
    watched = scene.live(events, capacity=60)
    everything = EventLog(1_000, start=1)
    everything.extend(events)
    scene.feed.show(watched, chosen)
    wait(qtbot, scene)
    assert scene.numbers == everything.select(chosen, 0)


def test_unwritten_events_come_from_memory(scene: FeedScene, qtbot: QtBot) -> None:
    watched = scene.live([event(n) for n in range(100)], capacity=40)
    watched.log.extend([event(100), event(101)])
    for chosen in (ALL, EventFilter(text="fau")):
        scene.feed.show(watched, chosen)
        wait(qtbot, scene)
        assert scene.numbers == list(range(1, 103))


def test_new_events_are_added_and_rows_dropped_from_memory_stay(scene: FeedScene, qtbot: QtBot) -> None:
    watched = scene.live([event(n) for n in range(100)], capacity=40)
    scene.feed.show(watched, ALL)
    wait(qtbot, scene)
    watched.log.extend([event(n) for n in range(100, 130)])
    assert scene.feed.unseen == 30
    scene.feed.catch_up()
    assert scene.numbers == list(range(1, 131))
    row = scene.model.row_at(0)
    assert row is not None
    assert row.summary == "fault 0"


def test_events_dropped_from_memory_unseen_come_from_the_file(scene: FeedScene, qtbot: QtBot) -> None:
    watched = scene.live([event(n) for n in range(100)], capacity=40)
    scene.feed.show(watched, ALL)
    wait(qtbot, scene)
    flood = [event(n) for n in range(100, 200)]
    watched.log.extend(flood)
    scene.recording.add(flood)
    scene.feed.catch_up()
    assert scene.numbers == list(range(1, 101))
    assert not scene.feed.is_at_newest
    scene.feed.load_newer()
    qtbot.waitUntil(lambda: scene.feed.is_at_newest)
    assert scene.numbers == list(range(1, 201))


def test_without_a_file_only_what_memory_keeps_is_shown(scene: FeedScene, qtbot: QtBot) -> None:
    log = EventLog(50, start=1)
    log.extend([event(n) for n in range(80)])
    scene.feed.show(Recorded(CONFIG, None, log), ALL)
    wait(qtbot, scene)
    assert scene.numbers == list(range(31, 81))
    log.extend([event(80)])
    scene.feed.catch_up()
    assert scene.numbers == list(range(32, 82))


def test_burst_larger_than_memory_leaves_its_last_events(scene: FeedScene) -> None:
    log = EventLog(5)
    log.extend([event(n) for n in range(5)])
    scene.feed.show(Recorded(CONFIG, None, log), ALL)
    log.extend([event(n) for n in range(5, 40)])
    scene.feed.catch_up()
    assert scene.numbers == [35, 36, 37, 38, 39]


def test_new_events_are_not_shown_while_paused(scene: FeedScene, qtbot: QtBot) -> None:
    watched = scene.live([event(n) for n in range(10)], capacity=5)
    scene.feed.show(watched, ALL)
    scene.feed.paused_end = watched.log.end
    watched.log.extend([event(10), event(11)])
    scene.feed.catch_up()
    for chosen in (EventFilter(text="fau"), ALL):
        scene.feed.show(watched, chosen)
        wait(qtbot, scene)
        assert scene.numbers == list(range(1, 11))
    assert scene.feed.unseen == 2
    scene.feed.paused_end = None
    scene.feed.catch_up()
    assert scene.numbers == list(range(1, 13))


def test_replay_reads_all_events_from_the_file(scene: FeedScene, qtbot: QtBot) -> None:
    scene.recording.add([event(n) for n in range(300)])
    watched = scene.replay()
    watched.log.extend([event(0, text="folded on the way")])
    scene.feed.show(watched, ALL)
    wait(qtbot, scene)
    assert scene.numbers == list(range(1, 301))
    row = scene.model.row_at(0)
    assert row is not None
    assert row.summary == "fault 0"
    assert scene.feed.unseen == 0


def test_number_of_rows_is_limited(scene: FeedScene, qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in (("FIRST_PAGE_ROWS", 20), ("PAGE_ROWS", 50), ("MAX_ROWS", 200)):
        monkeypatch.setattr(event_feed, name, value)
    watched = scene.live([event(n) for n in range(1_000)], capacity=30)
    scene.feed.show(watched, ALL, 100)
    wait(qtbot, scene)
    assert len(scene.numbers) <= 160
    while not scene.feed.is_at_oldest:
        scene.feed.load_older()
        wait(qtbot, scene)
        assert len(scene.numbers) <= 250
        assert scene.numbers == list(range(scene.numbers[0], scene.numbers[-1] + 1))
    assert scene.numbers[0] == 1
    assert scene.numbers[-1] < 900  # the newest rows were removed
    watched.log.extend([event(1_000)])
    scene.feed.catch_up()
    assert scene.numbers[-1] < 900
    while not scene.feed.is_at_newest:
        scene.feed.load_newer()
        wait_for_more(qtbot, scene, scene.feed.high)
        assert len(scene.numbers) <= 250
    assert scene.numbers == list(range(scene.numbers[0], 1_002))


def test_cancelled_search_keeps_its_results(scene: FeedScene, qtbot: QtBot) -> None:
    scene.recording.add([event(n) for n in range(3_000)])
    scene.feed.show(scene.replay(), EventFilter(pattern="fault"))
    assert scene.feed.can_stop
    qtbot.waitUntil(lambda: len(scene.numbers) > 0)
    if scene.feed.can_stop:
        scene.feed.stop()
    found = scene.numbers
    assert not scene.feed.is_searching
    scene.feed.load_older()
    assert scene.numbers == found


def test_changing_the_filter_drops_pending_results(scene: FeedScene, qtbot: QtBot) -> None:
    scene.recording.add([event(n, "pong" if n % 2 else "error") for n in range(3_000)])
    watched = scene.replay()
    for chosen in (EventFilter(pattern="f"), ALL, EventFilter(text="fau"), EventFilter(types=frozenset({"pong"}))):
        scene.feed.show(watched, chosen)
    wait(qtbot, scene)
    assert scene.numbers == list(range(2, 3_001, 2))


def test_invalid_or_slow_pattern_is_reported(scene: FeedScene, qtbot: QtBot) -> None:
    failed = QSignalSpy(scene.feed.failed)
    scene.recording.add([event(1, text="a" * 60 + "!")])
    scene.feed.show(scene.replay(), EventFilter(pattern="("))
    assert "is not a valid regular expression" in failed.at(0)[0]
    scene.feed.show(scene.replay(), EventFilter(pattern="(a|aa)+$"))
    qtbot.waitUntil(lambda: failed.count() == 2)
    assert "takes too long" in failed.at(1)[0]
    assert not scene.feed.is_searching


def test_missing_journal_is_reported_and_memory_is_shown(scene: FeedScene, qtbot: QtBot, tmp_path: Path) -> None:
    failed = QSignalSpy(scene.feed.failed)
    log = EventLog(50, start=1)
    log.extend([event(n) for n in range(3)])
    scene.feed.show(Recorded(CONFIG, tmp_path / "absent.journal", log), ALL)
    qtbot.waitUntil(lambda: failed.count() == 1)
    assert "Cannot read older events" in failed.at(0)[0]
    assert scene.numbers == [1, 2, 3]
    log.extend([event(3)])
    scene.feed.catch_up()
    assert scene.numbers == [1, 2, 3, 4]


def test_jump_loads_the_rows_around_a_distant_event(
    scene: FeedScene, qtbot: QtBot, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(event_feed, "PAGE_ROWS", 50)
    events = [event(n) for n in range(1_000)]
    watched = scene.live(events, capacity=30)
    scene.feed.show(watched, ALL, 100)
    wait(qtbot, scene)
    found = scene.found.append
    jumps: tuple[tuple[Callable[[], None], int], ...] = (
        (lambda: scene.jumps.to_event(500, found), 500),
        (lambda: scene.jumps.to_first(found), 1),
        (lambda: scene.jumps.to_time(START_NS + 600_000_000_001, found), 602),
        (lambda: scene.jumps.to_time(START_NS + 5_000_000_000_000, found), 1_000),
    )
    for jump, number in jumps:
        scene.found.clear()
        jump()
        qtbot.waitUntil(lambda: bool(scene.found))
        assert scene.found == [number]
        assert scene.model.row_of(number) is not None
        assert scene.numbers == list(range(scene.numbers[0], scene.numbers[-1] + 1))


def test_invalid_pattern_is_reported_once_and_nothing_waits_for_it(scene: FeedScene) -> None:
    watched = scene.live([event(n) for n in range(20)], capacity=40)
    failed = QSignalSpy(scene.feed.failed)
    scene.feed.show(watched, EventFilter(pattern="("))
    assert failed.count() == 1
    for number in range(20, 30):
        watched.log.extend([event(number)])
        assert scene.feed.unseen == 0
        scene.feed.catch_up()
    assert (failed.count(), scene.feed.high, scene.numbers) == (1, watched.log.end, [])
    scene.feed.paused_end = watched.log.end
    watched.log.extend([event(30)])
    scene.feed.catch_up()
    assert (failed.count(), scene.feed.unseen) == (1, 0)
    # Another filter starts again.
    scene.feed.paused_end = None
    scene.feed.show(watched, EventFilter(pattern="fault 2[0-9]"))
    watched.log.extend([event(25)])
    scene.feed.catch_up()
    assert scene.numbers == [*range(21, 31), 32]


def test_pattern_that_is_too_slow_for_a_new_event_is_reported_once(
    scene: FeedScene, monkeypatch: pytest.MonkeyPatch
) -> None:
    watched = scene.live([event(n) for n in range(20)], capacity=40)
    scene.feed.show(watched, EventFilter(pattern="fault"))
    failed = QSignalSpy(scene.feed.failed)

    def take_too_long(*_asked: object) -> SearchPage:
        raise PatternError("too long")

    monkeypatch.setattr(event_feed, "page_of_memory", take_too_long)
    for number in range(20, 30):
        watched.log.extend([event(number)])
        scene.feed.catch_up()
    assert (failed.count(), scene.feed.unseen, scene.feed.high) == (1, 0, watched.log.end)
