"""The actions of the window itself: pausing, incidents, cluster health, and what else it can show."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import TYPE_CHECKING

from PySide6.QtCore import Qt

from helios_desktop.qt.commands.actions import (
    Action,
    ActionContext,
    MenuSection,
    a_demo,
    something_shown,
)

if TYPE_CHECKING:
    from helios_desktop.qt.window.main_window import MainWindow


def window_actions(window: "MainWindow", quit_program: Callable[[], None]) -> Iterator[Action]:
    """Yield the actions that do not belong to one of the panels."""
    hold, live, shown = "&Pause", "Go &live", something_shown
    freeze = "Pause the view. Recording continues."
    yield Action(
        "view.hold",
        hold,
        window.toggle_pause,
        MenuSection.HOLDING,
        "Space",
        freeze,
        needs=shown,
        title_in=_hold_title,
        synonyms="freeze hold stop",
    )
    yield Action(
        "view.live",
        live,
        window.go_live,
        MenuSection.HOLDING,
        "L",
        needs=shown,
        title_in=_live_title,
        synonyms="resume unfreeze now",
    )
    side = window.panels.side
    yield Action(
        "verdict.why",
        "&Explain cluster health",
        partial(_toggle_why, window),
        MenuSection.DETAILS,
        "W",
        needs=shown,
        is_on=partial(side.is_open, "why"),
        synonyms="why quorum down unreachable partition heartbeat split brain reasons",
    )
    yield Action(
        "panel.demo",
        "Inject fa&ults",
        partial(side.toggle, "demo"),
        MenuSection.DETAILS,
        needs=a_demo,
        is_on=partial(side.is_open, "demo"),
        synonyms="demo chaos stop partition",
    )
    yield Action(
        "quality.show",
        "Data &quality…",
        window.panels.show_quality,
        MenuSection.DETAILS,
        "Ctrl+I",
        synonyms="dropped lost messages gaps clock skew",
    )
    forwards, back = partial(_jump, window, 1), partial(_jump, window, -1)
    words = "election failover leader problem error outage"
    yield Action("events.next", "&Next incident", forwards, MenuSection.EVENTS, "E", needs=shown, synonyms=words)
    yield Action(
        "events.previous",
        "&Previous incident",
        back,
        MenuSection.EVENTS,
        "Shift+E",
        needs=shown,
        synonyms=words,
    )
    yield Action(
        "window.full",
        "&Full screen",
        partial(_toggle_full_screen, window),
        MenuSection.WINDOW,
        "F11",
        is_on=window.isFullScreen,
        synonyms="kiosk",
    )
    yield Action(
        "wall.show",
        "&Wall display",
        window.wall.toggle,
        MenuSection.WINDOW,
        "Shift+F11",
        "Show the cluster in large type on the whole screen. Escape leaves it.",
        needs=shown,
        is_on=window.wall.isVisible,
        synonyms="tv kiosk big screen dashboard",
    )
    yield Action("window.close", "Clos&e this window", partial(_close, window), MenuSection.PROGRAM, "Ctrl+W")
    yield Action("program.quit", "&Quit", quit_program, MenuSection.PROGRAM, "Ctrl+Q", synonyms="exit")


def _jump(window: "MainWindow", step: int) -> None:
    window.panels.timeline.jump_to_problem(step)
    window.panels.timeline.setFocus()  # so that Enter opens the event, and the arrows go on from there


def _toggle_why(window: "MainWindow") -> None:
    side = window.panels.side
    if side.is_open("why"):
        side.close_page()
    else:
        window.panels.show_why()


def _toggle_full_screen(window: "MainWindow") -> None:
    # Unlike showNormal(), this keeps a maximized window maximized.
    window.setWindowState(window.windowState() ^ Qt.WindowState.WindowFullScreen)


def _close(window: "MainWindow") -> None:
    window.close()


def _hold_title(situation: ActionContext) -> str:
    return "&Play or pause" if situation.is_replay else ""


def _live_title(situation: ActionContext) -> str:
    return "C&lose the recording" if situation.is_replay and not situation.has_live else ""
