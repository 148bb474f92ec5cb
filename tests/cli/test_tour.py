"""The headless demo tour, against the embedded gateway."""

import re
from collections.abc import Mapping
from pathlib import Path
from unittest.mock import Mock

import msgspec
import pytest

from helios_desktop.cli import main, tour
from helios_desktop.cli.commands import window
from helios_desktop.cli.exit_codes import CommandError
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_gateway.simulation.engine.faults import Fault
from helios_protocol.topics import Topic
from tests.support.qt.simulated import FakeDemoCluster
from tests.support.scripted_monitor import OutputStream


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The output folder, with a screenshot from an earlier run."""
    monkeypatch.chdir(tmp_path)
    tour.OUTPUT_FOLDER.mkdir(parents=True)
    (tour.OUTPUT_FOLDER / "window.png").touch()
    return tour.OUTPUT_FOLDER


@pytest.mark.slow
async def test_failover_is_printed_and_exported(folder: Path, out: OutputStream) -> None:
    await tour.run_text_tour(DemoOptions(seed=1), out)

    text = out.getvalue()
    old_leader, new_leader, _final_leader = re.findall(r"(node\d) +Leader", text)
    assert new_leader != old_leader
    assert f"{new_leader} became leader" in text
    assert text.count("\nHealthy\n") == 2
    assert len(re.findall(r":\d\d . Writes", text)) == 1
    assert text.count("Subscription turned off") == 1
    assert len(text.splitlines()) <= 50

    assert f"{new_leader} became leader" in (folder / "timeline.csv").read_text("utf-8")
    for note in (f"Injected: {old_leader} stopped", f"No longer injected: {old_leader} stopped"):
        assert text.count(note) == 1
        assert note in (folder / "timeline.csv").read_text("utf-8")
    assert "subscri" in (folder / "timeline.csv").read_text("utf-8")
    assert re.search(r"Exported \d+ rows", text)
    assert not (folder / "window.png").exists()


async def test_leader_is_stopped_after_a_status(monkeypatch: pytest.MonkeyPatch, out: OutputStream) -> None:
    cluster = FakeDemoCluster()
    await cluster.run(20)
    monitor = cluster.fake.monitor
    start_ns = monitor.now_ns()

    async def fault(command: Mapping[str, object]) -> None:
        assert all((observer.freshness.last_status_ns or 0) > start_ns for observer in monitor.state.active_observers)
        await cluster.fault(msgspec.convert(command, Fault))

    class SimulatedTour(tour.Tour):
        def _toggle(self, topic: Topic) -> None:
            cluster.subscribe(monitor.topics ^ {topic})

    monkeypatch.setattr(tour, "asyncio", Mock(sleep=lambda _seconds: cluster.run(1)))
    demo = Mock(fault=fault, active_faults=cluster.cluster.active_faults)

    await SimulatedTour(demo, monitor, out).run()

    text = out.getvalue()
    assert len(re.findall(r":\d\d . Writes", text)) == 1
    assert text.count("Injected: ") == text.count("No longer injected: ") == 1


async def test_timeout_fails(monkeypatch: pytest.MonkeyPatch, out: OutputStream) -> None:
    monkeypatch.setattr(tour, "STEP_TIMEOUT_S", 0)

    with pytest.raises(CommandError, match="Timed out waiting for a healthy cluster"):
        await tour.run_text_tour(DemoOptions(), out)


async def test_unwritable_output_fails(folder: Path, out: OutputStream) -> None:
    (folder / "timeline.csv").mkdir()

    with pytest.raises(CommandError, match="Cannot write to"):
        await tour.run_text_tour(DemoOptions(), out)


def test_failed_tour_ends_with_its_reasons(
    folder: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (folder / "timeline.csv").mkdir()
    monkeypatch.setenv("QT_QPA_PLATFORM", "offscreen")  # restores the variable, which the command sets
    monkeypatch.setattr(window, "has_display", lambda: False)
    monkeypatch.setattr(window, "missing_libraries", dict)
    monkeypatch.setattr(window, "_gui_startup_problem", lambda: "The plugin is broken.")

    assert main.main(["--demo", "--or-terminal"]) == 1

    *_, no_window, no_screenshot = capsys.readouterr().out.splitlines()
    assert no_window.startswith("No window was opened. No display found. Run `make demo` on a desktop")
    assert no_screenshot == "No screenshot was saved. The plugin is broken."
