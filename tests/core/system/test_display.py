"""A display that accepts connections but never answers."""

import ctypes.util
import os
import socket
import sys
import tempfile
from pathlib import Path
from unittest import mock

import pytest

from helios_desktop.core.system import system_libraries

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux uses X11 and Wayland")


@pytest.fixture(autouse=True)
def _impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(system_libraries, "DISPLAY_TIMEOUT_S", 0.01)
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "WAYLAND_SOCKET", "QT_QPA_PLATFORM", "XDG_SESSION_TYPE"):
        monkeypatch.delenv(name, raising=False)


def test_silent_compositor_is_reported_or_avoided(monkeypatch: pytest.MonkeyPatch) -> None:
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as server:
        path = str(Path(folder, "wayland-0"))
        server.bind(path)
        server.listen()
        monkeypatch.setenv("WAYLAND_DISPLAY", path)
        assert system_libraries.display_problem() == f"The display {path} does not respond."

        monkeypatch.setenv("DISPLAY", ":0")
        assert system_libraries.qt_platform() == "xcb"


@pytest.mark.parametrize("choice", [{"XDG_SESSION_TYPE": "wayland"}, {"QT_QPA_PLATFORM": "wayland;xcb"}], ids=str)
def test_silent_default_compositor_is_skipped(choice: dict[str, str]) -> None:
    with tempfile.TemporaryDirectory() as folder, socket.socket(socket.AF_UNIX) as server:
        server.bind(str(Path(folder, "wayland-0")))
        server.listen()
        with mock.patch.dict(os.environ, choice, DISPLAY=":0", XDG_RUNTIME_DIR=folder):
            system_libraries.skip_unusable_wayland()
            assert os.environ["QT_QPA_PLATFORM"] == "xcb"


@pytest.mark.skipif(not ctypes.util.find_library("xcb"), reason="needs libxcb")
def test_silent_x_server_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        name = f"127.0.0.1:{server.getsockname()[1] - 6_000}"
        monkeypatch.setenv("DISPLAY", name)

        assert system_libraries.display_problem() == f"The display {name} does not respond."
