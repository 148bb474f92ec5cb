"""The keys of the terminal view, with Textual's test driver."""

import dataclasses
from collections.abc import Mapping

import pytest

from helios_desktop.cli.exit_codes import StopReason
from helios_desktop.cli.terminal.app import TerminalView
from helios_desktop.cli.terminal.page import Choices, selected_row
from helios_desktop.cli.terminal.view_state import ViewReader
from tests.cli.terminal.screens import shown
from tests.support.incidents import incident_of
from tests.support.journals import scenario
from tests.support.terminal import REAL_NAMES, PlayedMonitor, captured


def view_of(monitor: PlayedMonitor, choices: Choices | None = None) -> TerminalView:
    return TerminalView(ViewReader(monitor), choices or Choices(), ["Warning: not verified."], is_ascii=False)


@pytest.mark.slow
async def test_each_key_in_the_bar_has_an_effect() -> None:
    view = view_of(PlayedMonitor(captured("slow_disk_election", 50)))
    async with view.run_test(size=(120, 35)) as pilot:
        assert "Warning: not verified." in shown(view)
        for key, word in (
            ("g", "Lag"),
            ("r", "Last hour"),
            ("enter", "Impact on writes"),
            ("end", "move-leader"),
            ("e", "without periodic messages"),
            ("question_mark", "Go back."),
            ("escape", "Incidents"),
        ):
            await pilot.press(key)
            assert word in shown(view)
        await pilot.resize_terminal(80, 24)
        assert "Quit" in shown(view).splitlines()[23]
        await pilot.press("q")
    assert view.return_value is StopReason.FINISHED


@pytest.mark.slow
async def test_why_shows_the_selected_incident_also_if_a_newer_one_begins() -> None:
    played = scenario(400, elections=[20, 200, 380])
    monitor = PlayedMonitor(played[:600])
    view = view_of(monitor)
    async with view.run_test(size=(120, 35)) as pilot:
        await pilot.press("down", "enter")  # the first row is the present, since the health is unknown
        newest = shown(view).partition("Why?")[2]
        monitor.play(played[600:])
        view.repaint()
        assert shown(view).partition("Why?")[2] == newest
        await pilot.press("escape", "down", "enter")
        assert shown(view).partition("Why?")[2] != newest
        await pilot.press("escape", "up", "enter")
        assert shown(view).partition("Why?")[2] == newest


@pytest.mark.slow
async def test_pause_freezes_the_view_and_says_so() -> None:
    monitor = PlayedMonitor(captured("leader_killed", 5))
    view = view_of(monitor)
    async with view.run_test(size=(120, 35)) as pilot:
        assert "● Live, not recorded here" in shown(view)
        await pilot.press("p")
        paused = shown(view)
        assert ("Paused" in paused) is True
        assert ("● Live" in paused) is False
        monitor.play(captured("leader_killed", 19, since_s=5))
        view.repaint()
        now, *rest = shown(view).splitlines()
        assert rest == paused.splitlines()[1:]
        assert now.strip() == "Now: ip-10-0-13-87 is probably down"
        await pilot.press("p")
        assert "Unreachable" in shown(view)


class RecordingDemo:
    """Keeps the faults that it is asked for."""

    url = username = password = ""

    def __init__(self) -> None:
        self.faults: list[Mapping[str, object]] = []

    async def fault(self, fault: Mapping[str, object]) -> None:
        """Accept the fault."""
        self.faults.append(fault)


@pytest.mark.slow
async def test_key_of_the_demo_stops_the_leader_and_starts_it_again() -> None:
    monitor = PlayedMonitor(captured("leader_killed", 5))
    demo = RecordingDemo()
    leader = monitor.state.health.leader
    assert leader in REAL_NAMES.values()
    view = view_of(monitor, Choices(demo=demo))
    async with view.run_test(size=(80, 24)) as pilot:
        assert "s Stop the leader" in shown(view)
        await pilot.press("s")
        monitor.play(captured("leader_killed", 19, since_s=5))
        view.repaint()
        await pilot.press("s")
    assert demo.faults == [{"fault": "stop", "node": leader}, {"fault": "start", "node": leader}]


def test_why_explains_the_problem_that_lasts_and_not_a_newer_one_that_is_over() -> None:
    view_state = ViewReader(PlayedMonitor(captured("leader_killed", 19))).take()
    (lasting,) = view_state.incidents
    over = incident_of("stopped", ["other"], since_ns=lasting.since_ns + 1, until_ns=lasting.since_ns + 2)
    assert selected_row(dataclasses.replace(view_state, incidents=(over, lasting)), Choices()) == 1
