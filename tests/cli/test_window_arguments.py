"""Tests for the arguments that are passed to the GUI."""

import sqlite3
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.cli import main
from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_desktop.qt.app import startup
from helios_desktop.qt.app.screenshot import Screenshot
from helios_desktop.qt.app.single_instance import OpenRequest

pytestmark = pytest.mark.usefixtures("same_process")

WITH_PAST = DemoOptions(has_past=True)


@pytest.fixture
def start_gui(monkeypatch: pytest.MonkeyPatch) -> Callable[[str], startup.StartOptions]:
    """Return a function that runs a command line and captures the GUI's start options."""
    starts: list[startup.StartOptions] = []
    monkeypatch.setenv("QT_QPA_PLATFORM", "offscreen")

    def open_window(start: startup.StartOptions) -> int:
        starts.append(start)
        return 0

    def run(line: str) -> startup.StartOptions:
        assert main.main(line.split()) == 0
        return starts.pop()

    monkeypatch.setattr(startup, "run", open_window)
    return run


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("", OpenRequest(demo=WITH_PAST)),
        ("--demo", OpenRequest(SourceOptions(is_demo=True), demo=WITH_PAST)),
        (
            "--nodes 5 --seed 0 --speed 10 --random-faults",
            OpenRequest(demo=DemoOptions(5, 0, 10.0, has_random_faults=True, has_past=True)),
        ),
        ("Production --user ops", OpenRequest(SourceOptions(name="Production", username="ops"), demo=WITH_PAST)),
        ("--connect tail", OpenRequest(SourceOptions(name="tail"), demo=WITH_PAST)),
        ("--connect=-odd", OpenRequest(SourceOptions(name="-odd"), demo=WITH_PAST)),
        ("helios://gw:8443", OpenRequest(link="helios://gw:8443", demo=WITH_PAST)),
        ("file:///home/ada/a%20night.helios", OpenRequest(recording=Path("/home/ada/a night.helios"), demo=WITH_PAST)),
        ("./x.db", OpenRequest(recording=Path("x.db"), demo=WITH_PAST)),
    ],
)
def test_gui_open_request(line: str, expected: OpenRequest, start_gui: Callable[[str], startup.StartOptions]) -> None:
    assert start_gui(line).request == expected


def test_screenshot_options(start_gui: Callable[[str], startup.StartOptions]) -> None:
    start = start_gui("--demo --screenshot a.png --after 3 --size 1600x900 --theme dark")
    assert start.screenshot == Screenshot(Path("a.png"), 3.0, (1600, 900))
    assert start.theme == "dark"
    assert start_gui("a.helios --screenshot a.png").screenshot == Screenshot(Path("a.png"), 5.0, (1280, 800))
    assert start_gui("--demo").screenshot is None


def test_source_can_be_a_recording(start_gui: Callable[[str], startup.StartOptions]) -> None:
    Path("prod").write_text("any file", encoding="utf-8")
    for folder in ("localhost", "etcd", "night"):
        Path(folder).mkdir()
    assert start_gui("absent.helios").request == OpenRequest(recording=Path("absent.helios"), demo=WITH_PAST)
    for line in ("prod", "night", "./etcd"):
        assert start_gui(line).request == OpenRequest(recording=Path(line), demo=WITH_PAST)
    with closing(sqlite3.connect("tail")) as database:
        database.execute("CREATE TABLE any (value)")
    assert start_gui("./tail").request == OpenRequest(recording=Path("tail"), demo=WITH_PAST)
    for line in ("localhost", "etcd", "--connect prod", "http://prod.helios", "prod:8080", "n" * 5000):
        assert start_gui(line).request == OpenRequest(SourceOptions(name=line.split()[-1]), demo=WITH_PAST)
