"""The overview follows the file on disk, even if it is replaced, until the loader is closed."""

import threading
from pathlib import Path

import pytest
from PySide6.QtCore import QCoreApplication, QObject

from helios_desktop.qt.playback.overview_loader import OverviewLoader, OverviewRequest, OverviewResult
from tests.support.recordings import begin, go_on
from tests.support.systems import removes_open_file
from tests.support.waiting import until

BEFORE_S, AFTER_S = 40, 10


@pytest.mark.usefixtures("qapp")
@removes_open_file
async def test_replaced_file_is_opened_again(tmp_path: Path) -> None:
    path, parent = tmp_path / "a.journal", QObject()
    seen: list[OverviewResult] = []
    loader = OverviewLoader(parent)
    loader.loaded.connect(seen.append)
    spans_ns = []
    for seconds in (BEFORE_S, AFTER_S):
        fake = await begin(path)
        fake.go_live()
        go_on(fake, seconds)
        await fake.monitor.close_recording()
        seen.clear()
        loader.load(OverviewRequest(path, None, None))
        await until(lambda: bool(seen))
        overview = seen[0].overview
        assert overview is not None
        spans_ns.append(overview.last_ns - overview.first_ns)
        path.rename(tmp_path / f"away-{seconds}.journal")
    assert spans_ns == [BEFORE_S * 10**9, AFTER_S * 10**9]
    loader.close()


@pytest.mark.usefixtures("qapp")
def test_result_that_arrives_after_closing_is_dropped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    parent, request = QObject(), OverviewRequest(tmp_path / "a.journal", None, None)
    seen: list[OverviewResult] = []
    loader, is_submitted = OverviewLoader(parent), threading.Event()
    monkeypatch.setattr(loader, "_load", lambda request: is_submitted.wait() and OverviewResult(request, None))
    loader.loaded.connect(seen.append)
    loader.load(request)
    is_submitted.set()
    loader.close()
    QCoreApplication.sendPostedEvents(loader)
    loader.load(request)
    assert not seen
