"""Snapshots, a stopped node's errors and missed incidents in the window's timeline."""

import json
from pathlib import Path

import pytest

from helios_desktop.core.journal.reader import LAST, JournalReader
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.timeline.index import EventIndex
from helios_desktop.core.timeline.row import Query, RowKind
from helios_desktop.qt.timeline.model import Line
from helios_desktop.qt.window.main_window import MainWindow
from helios_protocol.timestamps import NS
from tests.support.fakes import FakeCluster
from tests.support.journals import write_journal
from tests.support.qt.fakes import show
from tests.support.reducer_driver import STOPPED
from tests.support.waiting import until


async def lines_of(window: MainWindow, fake: FakeCluster) -> list[Line]:
    show(window.view, fake.monitor)
    await until(lambda: bool(window.panels.timeline.model.lines))
    return window.panels.timeline.model.lines


@pytest.mark.slow
@pytest.mark.parametrize("second_error", ["disk full", "lease lost"])
async def test_other_rows_do_not_split_snapshots(window: MainWindow, live: FakeCluster, second_error: str) -> None:
    for index, error in ((100, "disk full"), (200, second_error)):
        live.wait(1)
        live.frame("node1", "snapshot", {"index": index, "size_bytes": 1})
        live.wait(1)
        live.frame("node1", "error", {"error": error})

    lines = await lines_of(window, live)

    assert [len(line.grouped) or 1 for line in lines if line.row.kind is RowKind.SNAPSHOTS] == [2]
    assert (lines[0].row.kind, lines[0].row.at_ns) == (RowKind.ERRORS, live.now_ns)


@pytest.mark.slow
@pytest.mark.parametrize("has_flag", [True, False])
async def test_stop_errors_fold_into_fault(window: MainWindow, live: FakeCluster, has_flag: bool) -> None:
    for _period in range(30):
        live.frame("node3", "error", STOPPED | {"node_stopped": has_flag})
        for node in ("node1", "node2"):
            live.status(node)
        live.wait(2)
    model = window.panels.timeline.model

    lines = await lines_of(window, live)
    (group,) = (line for line in lines if line.grouped)
    model.toggle(group)

    assert group.row.kind is (RowKind.FAULTS if has_flag else RowKind.ERRORS)
    assert [line.row.type for line in model.lines if line.is_inside] == ["error"] * 30


@pytest.mark.parametrize("is_stored", [True, False])
def test_bundles_keep_unflagged_errors_apart(tmp_path: Path, is_stored: bool) -> None:
    flags = [True] * 20 + [False] * 5 + [True] * 20
    frames = [json.dumps({"type": "error", "data": STOPPED | {"node_stopped": flag}}) for flag in flags]
    path = tmp_path / "errors.helios"
    events = write_journal(path, [Observation("a", 1, at * NS, Kind.FRAME, text) for at, text in enumerate(frames, 1)])

    with JournalReader(path) as reader:
        index = EventIndex(reader)
        if is_stored:
            index.add_stored(reader, 0, LAST)
        else:
            index.add(list(enumerate(events)))
        rows = list(index.rows(Query(is_bundled=True), EventFilter(), is_backwards=False))

    assert sum(row.count for row in rows if row.is_stop_report) == 40
