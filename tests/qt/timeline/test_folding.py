"""Snapshots and a stopped node's errors in the window's timeline."""

import pytest

from helios_desktop.core.timeline.row import RowKind
from helios_desktop.qt.timeline.model import Line
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster, show
from tests.support.reducer_driver import STOPPED
from tests.support.waiting import until


async def lines_of(window: MainWindow, fake: FakeCluster) -> list[Line]:
    show(window.view, fake.monitor)
    await until(lambda: bool(window.panels.timeline.model.lines))
    return window.panels.timeline.model.lines


@pytest.mark.parametrize(("second_error", "counts"), [("disk full", [2]), ("lease lost", [1, 1])])
async def test_only_displayed_rows_split_snapshots(
    window: MainWindow, live: FakeCluster, second_error: str, counts: list[int]
) -> None:
    for index, error in ((100, "disk full"), (200, second_error)):
        live.wait(1)
        live.frame("node1", "error", {"error": error})
        live.wait(1)
        live.frame("node1", "snapshot", {"index": index, "size_bytes": 1})

    lines = await lines_of(window, live)

    assert [len(line.grouped) or 1 for line in lines if line.row.kind is RowKind.SNAPSHOTS] == counts
    assert (lines[0].row.kind, lines[0].row.at_ns) == (RowKind.SNAPSHOTS, live.now_ns)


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
