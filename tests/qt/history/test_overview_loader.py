"""The overview follows the file on disk, even if it is replaced."""

from pathlib import Path

import pytest
from PySide6.QtCore import QObject

from helios_desktop.qt.history.overview_loader import OverviewLoader, OverviewRequest, OverviewResult
from tests.qt.recordings import Until, begin, go_on
from tests.systems import removes_open_file

BEFORE_S, AFTER_S = 40, 10


@pytest.mark.usefixtures("qapp")
@removes_open_file
async def test_replaced_file_is_opened_again(tmp_path: Path, until: Until) -> None:
    path, parent = tmp_path / "a.journal", QObject()
    seen: list[OverviewResult] = []
    surveying = OverviewLoader(parent)
    surveying.loaded.connect(seen.append)
    spans_ns = []
    for seconds in (BEFORE_S, AFTER_S):
        story = await begin(path)
        story.go_live()
        go_on(story, seconds)
        await story.monitor.close_recording()
        seen.clear()
        surveying.load(OverviewRequest(path, None, None))
        await until(lambda: bool(seen))
        overview = seen[0].overview
        assert overview is not None
        spans_ns.append(overview.last_ns - overview.first_ns)
        path.rename(tmp_path / f"away-{seconds}.journal")
    assert spans_ns == [BEFORE_S * 10**9, AFTER_S * 10**9]
    surveying.close()
