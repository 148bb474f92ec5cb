"""Throttle panel refreshes to 10 Hz and skip hidden panels."""

import logging
import sys
from collections.abc import Callable
from math import inf
from typing import Final

from PySide6.QtCore import QElapsedTimer, QEvent, QObject, Qt, QTimer
from PySide6.QtWidgets import QWidget

from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Observation
from helios_protocol.message_types import PERIODIC_TYPES

FRAME_MS: Final = 100
QUIET_MS: Final = 200
COALESCE_MS: Final = 80
"""Delay that lets a single refresh handle a whole burst of messages.

Applies only if the previous refresh was more than `QUIET_MS` ago.
"""
AGE_MS: Final = 1_000
"""Refresh interval of the active window. Periodic messages wait for this refresh instead of triggering their own."""
INACTIVE_AGE_MS: Final = 2_500
STALL_MS: Final = 300
"""Threshold for a stalled GUI.

A refresh that is overdue by more than this logs a warning. A refresh that takes longer than this delays the next
refresh (see `_BACKOFF_FACTOR`).
"""
_BACKOFF_FACTOR: Final = 4
"""Length of the pause after a slow refresh, as a multiple of the time that the refresh took.

A refresh is slow if it exceeds `STALL_MS`. The pause leaves the event loop time to paint and to serve the connections.
"""
_MAX_BACKOFF_MS: Final = 10_000
"""Maximum pause after a slow refresh.

If the process is suspended during a refresh, the refresh appears very slow and would otherwise cause a long pause.
"""
_ROUTINE_TYPES: Final = PERIODIC_TYPES | {"connection", "subscribe"}
"""Event types that can wait for the timer. A stopped node causes "connection" events at every retry."""
_log = logging.getLogger(__name__)


class RefreshThrottle(QObject):
    """Scheduler that coalesces updates into rate-limited panel refreshes.

    Panels are refreshed after an event or a change of status, and on a timer (`AGE_MS`) that keeps values and text
    such as "5 s ago" current. A refresh must therefore be cheap if nothing has changed.

    Hidden panels are skipped. Refreshing stops while the window is minimised, and resumes when it is shown again.

    Args:
        window: The window that contains the panels and owns the throttle.
        status: Returns a value whose changes must appear at once.
    """

    def __init__(self, window: QWidget, status: Callable[[], object] = lambda: None) -> None:
        super().__init__(window)
        self._window = window
        self._status = status
        self._shown_status: object = None
        self._panels: list[tuple[QWidget, Callable[[], None]]] = []
        self._is_requested = False

        self._since_refresh = QElapsedTimer()
        self._since_refresh.start()
        self._due_ms = inf  # next refresh deadline, relative to the last refresh
        self._backoff_ms = 0
        self._frame_timer = QTimer(self, singleShot=True, timerType=Qt.TimerType.PreciseTimer)
        self._frame_timer.timeout.connect(self.refresh)
        self._age_timer = QTimer(self, timerType=Qt.TimerType.PreciseTimer)
        self._age_timer.timeout.connect(self.refresh)
        window.installEventFilter(self)

    def add(self, panel: QWidget, refresh: Callable[[], None]) -> None:
        """Register `refresh` to be called on new data and periodically, while `panel` is visible.

        `refresh` must be cheap if nothing has changed. It stays registered until `stop`.
        """
        self._panels.append((panel, refresh))

    def on_observation(self, _observation: Observation, events: tuple[Event, ...]) -> None:
        """Request a refresh unless the observation is routine. Register this with the cluster's `listen` method."""
        if self._is_requested:
            return
        if any(event.type not in _ROUTINE_TYPES for event in events) or self._status() != self._shown_status:
            self.request_refresh()

    def request_refresh(self) -> None:
        """Schedule a refresh for the next frame."""
        if self._is_requested:
            return
        self._is_requested = True
        if self._is_visible():
            passed_ms = self._since_refresh.elapsed()
            wait_ms = COALESCE_MS if passed_ms > QUIET_MS else max(0, FRAME_MS - passed_ms)
            wait_ms = max(wait_ms, self._backoff_ms - passed_ms)
            self._frame_timer.start(wait_ms)
            self._due_ms = min(self._due_ms, passed_ms + wait_ms)

    def refresh(self) -> None:
        """Refresh all visible panels immediately, unless the window is hidden or minimised."""
        self._frame_timer.stop()
        self._is_requested = False

        late_ms = self._since_refresh.restart() - self._due_ms
        if late_ms > STALL_MS:
            _log.warning("slow frame: the window did not respond for %d ms", late_ms)
        self._due_ms = inf
        if not self._is_visible():
            return

        self._shown_status = self._status()
        for panel, refresh in self._panels:
            if not panel.isVisible():
                continue
            try:
                refresh()
            except Exception as error:  # noqa: BLE001 - one failing panel must not leave the others stale
                # Report it like any other error in a slot.
                sys.excepthook(type(error), error, error.__traceback__)

        # Back off after a slow refresh. Otherwise frames run back to back and starve the connections.
        refresh_ms = self._since_refresh.elapsed()
        self._backoff_ms = min(refresh_ms * _BACKOFF_FACTOR, _MAX_BACKOFF_MS) if refresh_ms > STALL_MS else 0
        age_ms = max(AGE_MS if self._window.isActiveWindow() else INACTIVE_AGE_MS, self._backoff_ms)
        self._age_timer.start(age_ms)
        self._due_ms = min(self._due_ms, refresh_ms + age_ms)

    def stop(self) -> None:
        """Stop refreshing, and remove all panels."""
        self._window.removeEventFilter(self)
        self._frame_timer.stop()
        self._age_timer.stop()
        self._panels.clear()

    def eventFilter(self, watched: QObject, event: QEvent) -> bool:
        """Pause refreshing when the window is hidden or minimised, and resume when it is shown again."""
        if event.type() in {QEvent.Type.Show, QEvent.Type.Hide, QEvent.Type.WindowStateChange}:
            if self._is_visible():
                self._age_timer.start(AGE_MS)
                self._is_requested = True
                self._frame_timer.start(0)
            else:
                self._age_timer.stop()
                self._frame_timer.stop()
                self._is_requested = False
                self._due_ms = inf
        elif event.type() is QEvent.Type.WindowActivate:
            self.request_refresh()
        return False

    def _is_visible(self) -> bool:
        return self._window.isVisible() and not self._window.isMinimized()
