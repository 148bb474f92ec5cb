"""The refresh throttle limits the refresh rate, skips hidden panels and keeps ages up to date."""

import sys
from collections.abc import Callable

import pytest
from PySide6.QtCore import QElapsedTimer
from PySide6.QtWidgets import QVBoxLayout, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.core.cluster.ingest.inferred_events import inferred
from helios_desktop.core.model.event import MonitorSuspended
from helios_desktop.core.model.observation import Kind, Observation, tick
from helios_desktop.qt.window import refresh_throttle as throttle_module
from helios_desktop.qt.window.refresh_throttle import FRAME_MS, RefreshThrottle

FRAME = Observation("node1", 1, 1, Kind.FRAME, "{}")
SLEPT = (inferred("monitor_suspended", "", MonitorSuspended(1, 2), tick(2), tick(1)),)


class ThrottleStage:
    """A window with one panel that counts how often it is refreshed."""

    def __init__(self, qtbot: QtBot) -> None:
        self.window = QWidget()
        qtbot.addWidget(self.window)
        self.panel = QWidget()
        QVBoxLayout(self.window).addWidget(self.panel)
        self.status: object = None
        self.throttle = RefreshThrottle(self.window, lambda: self.status)
        self.count = 0
        self.throttle.add(self.panel, self._refresh)

    def _refresh(self) -> None:
        self.count += 1

    def show(self, qtbot: QtBot) -> None:
        """Show the window and wait for the initial refresh."""
        self.window.show()
        qtbot.waitUntil(lambda: self.count == 1)


@pytest.fixture
def stage(qtbot: QtBot) -> ThrottleStage:
    return ThrottleStage(qtbot)


def test_slow_frame_is_logged(
    qtbot: QtBot, stage: ThrottleStage, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(throttle_module, "STALL_MS", -FRAME_MS)  # so that a frame in time is slow, too
    stage.throttle.refresh()
    assert caplog.messages == [], "no frame was due"
    stage.show(qtbot)
    stage.throttle.request_refresh()
    qtbot.waitUntil(lambda: any(message.startswith("slow frame") for message in caplog.messages))


@pytest.mark.slow
def test_refresh_rate_is_limited_and_the_last_update_is_drawn(qtbot: QtBot, stage: ThrottleStage) -> None:
    stage.show(qtbot)
    clock = QElapsedTimer()
    clock.start()
    flood_count = 0

    def flood() -> bool:
        nonlocal flood_count
        for _number in range(1000):
            stage.throttle.request_refresh()
        flood_count += 1
        return stage.count >= 6

    qtbot.waitUntil(flood)
    # Five frames after the first take four gaps at least; a busy machine only makes it slower.
    assert clock.elapsed() >= 4 * (FRAME_MS - 2)
    before = stage.count
    stage.throttle.request_refresh()
    qtbot.waitUntil(lambda: stage.count > before)


def test_user_action_is_drawn_immediately(qtbot: QtBot, stage: ThrottleStage) -> None:
    stage.show(qtbot)
    stage.throttle.refresh()
    stage.throttle.refresh()
    assert stage.count == 3


def test_ages_are_refreshed_without_messages(qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(throttle_module, "AGE_MS", 1)
    stage = ThrottleStage(qtbot)
    stage.window.show()
    qtbot.waitUntil(lambda: stage.count >= 4)


@pytest.mark.parametrize(
    "vanish",
    [lambda stage: stage.window.hide(), lambda stage: stage.window.showMinimized(), lambda stage: stage.panel.hide()],
    ids=["hidden window", "minimised window", "hidden panel"],
)
def test_hidden_panel_is_not_refreshed(
    qtbot: QtBot, stage: ThrottleStage, vanish: Callable[[ThrottleStage], None]
) -> None:
    stage.show(qtbot)
    vanish(stage)
    before = stage.count
    stage.throttle.request_refresh()
    stage.throttle.refresh()
    assert stage.count == before


def test_restored_window_is_refreshed(qtbot: QtBot, stage: ThrottleStage) -> None:
    stage.show(qtbot)
    stage.window.hide()
    stage.throttle.request_refresh()
    stage.window.show()
    qtbot.waitUntil(lambda: stage.count == 2)


def test_stopped_throttle_refreshes_nothing(qtbot: QtBot, stage: ThrottleStage) -> None:
    stage.show(qtbot)
    stage.throttle.stop()
    stage.throttle.refresh()
    assert stage.count == 1


def test_panel_error_is_reported_and_isolated(
    qtbot: QtBot, stage: ThrottleStage, monkeypatch: pytest.MonkeyPatch
) -> None:
    errors: list[type[BaseException]] = []
    monkeypatch.setattr(sys, "excepthook", lambda kind, _error, _trace: errors.append(kind))
    failing = QWidget(stage.window)
    stage.throttle._panels.insert(0, (failing, lambda: next(iter(()))))
    stage.window.show()
    qtbot.waitUntil(lambda: stage.count == 1)
    assert errors == [StopIteration]


def test_periodic_message_waits_unless_status_changes(
    qtbot: QtBot, stage: ThrottleStage, monkeypatch: pytest.MonkeyPatch
) -> None:
    requests = []
    stage.show(qtbot)
    monkeypatch.setattr(stage.throttle, "request_refresh", lambda: requests.append(stage.status))

    for status in (None, "degraded", "degraded", "healthy"):
        stage.status = status
        stage.throttle.on_observation(FRAME, ())
        stage.throttle.refresh()

    assert requests == ["degraded", "healthy"]


def test_tick_causes_a_refresh_only_if_it_has_events(
    qtbot: QtBot, stage: ThrottleStage, monkeypatch: pytest.MonkeyPatch
) -> None:
    notifications: list[bool] = []
    monkeypatch.setattr(stage.throttle, "request_refresh", lambda: notifications.append(True))
    stage.throttle.on_observation(tick(1), ())
    assert not notifications
    stage.throttle.on_observation(tick(1), SLEPT)
    assert notifications == [True]


def test_idle_time_follows_slow_refresh(qtbot: QtBot, monkeypatch: pytest.MonkeyPatch) -> None:
    interval_ms = 20
    monkeypatch.setattr(throttle_module, "AGE_MS", interval_ms)
    monkeypatch.setattr(throttle_module, "STALL_MS", interval_ms)
    stage = ThrottleStage(qtbot)
    clock = QElapsedTimer()
    clock.start()
    idle_times_ms: list[int] = []

    def slow_refresh() -> None:
        idle_times_ms.append(clock.restart())
        while not clock.hasExpired(interval_ms):
            pass
        clock.restart()

    stage.throttle.add(stage.panel, slow_refresh)
    stage.window.show()
    qtbot.waitUntil(lambda: len(idle_times_ms) >= 3)
    stage.throttle.stop()

    assert idle_times_ms[-1] >= 2 * interval_ms
