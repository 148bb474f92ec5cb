"""The headless demo tour, against the embedded gateway."""

import re
from pathlib import Path

import pytest

from helios_desktop.cli import tour
from helios_desktop.cli.exit_codes import CommandError
from helios_desktop.demo.demo_cluster import DemoOptions
from tests.support.scripted_monitor import OutputStream


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The output folder, with a screenshot from an earlier run."""
    monkeypatch.chdir(tmp_path)
    tour.OUTPUT_FOLDER.mkdir(parents=True)
    (tour.OUTPUT_FOLDER / "window.png").touch()
    return tour.OUTPUT_FOLDER


async def test_failover_is_printed_and_exported(folder: Path, out: OutputStream, err: OutputStream) -> None:
    code = await tour.run_tour(DemoOptions(seed=1), qt_problem="No Qt.", out=out, err=err)

    text = out.getvalue()
    old_leader, new_leader, _final_leader = re.findall(r"(node\d) +Leader", text)
    assert code == 0
    assert new_leader != old_leader
    assert f"{new_leader} became leader" in text
    assert text.count("\nHealthy\n") == 2
    assert len(text.splitlines()) <= 50

    assert f"{new_leader} became leader" in (folder / "timeline.csv").read_text("utf-8")
    assert text.endswith("Screenshot: skipped. No Qt.\n")
    assert not (folder / "window.png").exists()


async def test_timeout_fails(monkeypatch: pytest.MonkeyPatch, out: OutputStream, err: OutputStream) -> None:
    monkeypatch.setattr(tour, "STEP_TIMEOUT_S", 0)

    with pytest.raises(CommandError, match="Timed out waiting for a healthy cluster"):
        await tour.run_tour(DemoOptions(), qt_problem="", out=out, err=err)


async def test_unwritable_output_fails(folder: Path, out: OutputStream, err: OutputStream) -> None:
    (folder / "timeline.csv").mkdir()

    with pytest.raises(CommandError, match="Cannot write to"):
        await tour.run_tour(DemoOptions(), qt_problem="", out=out, err=err)
