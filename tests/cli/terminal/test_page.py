"""What the terminal view shows, at each size."""

import re

import pytest

from helios_desktop.cli.terminal.cells import as_ascii
from helios_desktop.cli.terminal.page import Choices, Mode
from helios_desktop.cli.terminal.view_state import ViewReader
from helios_protocol.timestamps import NS
from tests.support.etcd.fake_cluster import idle_cluster
from tests.support.journals import scenario
from tests.support.terminal import DOMAIN, PlayedMonitor, captured, screen

MODES: tuple[Mode, ...] = ("overview", "why", "events", "help")


@pytest.fixture(scope="module")
def slow_disk() -> PlayedMonitor:
    return PlayedMonitor(captured("slow_disk_election", 50))


def row_of(text: str, word: str) -> str:
    return next(row for row in text.splitlines() if word in row)


def test_wide_terminal_has_all_columns_and_the_domain_once(slow_disk: PlayedMonitor) -> None:
    text = screen(slow_disk)
    assert "has a slow disk" in text.splitlines()[1]
    assert re.search("NAME +ROLE +TERM +LAG +APPLIED +FSYNC P99 +QUOTA +DATABASE +UPTIME +VERSION", text)
    assert text.count(DOMAIN) == 1
    assert re.search("WAL fsync p99 +log scale", text)
    assert row_of(text, "› ").endswith("ongoing │")


def test_smallest_terminal_has_all_panels_with_fewer_columns(slow_disk: PlayedMonitor) -> None:
    text = screen(slow_disk, 80, 24)
    assert re.search("NAME +ROLE +LAG +FSYNC P99 +DATABASE +UPTIME +│", text)
    assert len(re.findall("│ +(ip-\\S+|Commits) +[⠁-⣿]", text)) == 4
    assert "Incidents" in text
    assert "Quit" in text


@pytest.mark.slow
@pytest.mark.parametrize("size", [(200, 50), (80, 24), (80, 23), (61, 19), (40, 12), (20, 5)])
def test_each_panel_fills_any_size_and_has_an_ascii_form(slow_disk: PlayedMonitor, size: tuple[int, int]) -> None:
    for monitor in (slow_disk, PlayedMonitor(), PlayedMonitor(scenario(20, elections=[10]))):
        for mode in MODES:
            text = screen(monitor, *size, Choices(mode))
            assert as_ascii(text).isascii()
            assert as_ascii(text).count("?") == text.count("?")


def test_members_without_room_are_counted() -> None:
    cluster = idle_cluster(3)
    cluster.load.more_members = [{"ID": str(number), "name": f"m{number}"} for number in range(4, 10)]
    cluster.run(3)
    text = screen(PlayedMonitor(cluster.observations), 80, 24)
    assert re.search(r"and \d more", text)
    assert "Incidents" in text


def test_killed_leader_keeps_its_place_without_its_old_values() -> None:
    text = screen(PlayedMonitor(captured("leader_killed", 19)))
    rows = text.splitlines()
    members = rows[rows.index(row_of(text, "NAME")) + 1 :][:3]
    assert members == sorted(members, key=lambda row: row.split()[2])
    assert any(re.match(r"│ ✕ ip-\S+ +Unreachable +(Probably d|D)own since [\d:]+ +│", row) for row in members)


def test_events_are_the_rows_of_the_timeline() -> None:
    text = screen(PlayedMonitor(captured("leader_killed", 19, {})), choices=Choices(mode="events"))
    rows = text.splitlines()
    words = "became leader", "Writes may have paused.", ", the leader, is", "Monitoring started."
    first = rows.index(row_of(text, "Timeline")) + 1
    assert [word in row for word, row in zip(words, rows[first:], strict=False)] == [True] * 4, text


def test_incident_has_the_same_duration_in_its_row_and_in_its_description(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.core.cluster.incidents.grouping.CALM_NS", 8 * NS)  # the capture ends early
    monitor = PlayedMonitor(captured("leader_killed", 1_000))
    (duration,) = re.findall(r"for (\d+ s)", screen(monitor, choices=Choices("why", _newest(monitor))))[:1]
    assert row_of(screen(monitor), "› ").endswith(f" {duration} │")


def _newest(monitor: PlayedMonitor) -> tuple[str, int]:
    return ViewReader(monitor).take().incidents[0].key


def test_old_data_does_not_look_live() -> None:
    monitor = PlayedMonitor(captured("slow_disk_election", 50))
    monitor.late_s = 15
    text = screen(monitor)
    assert "? Unknown" in text
    assert text.count("No data for") == 3
    assert not {"Live", "ongoing", "★", "Follower"} & set(text.split())
    assert re.search("— +[\\d.]+ /s │", row_of(text, "Commits"))


def test_names_cannot_inject_markup_or_escapes() -> None:
    names = {"n1": "[red]a[/]", "n2": "\\u001b[2J\\nb", "n3": "[@click=quit]漢字"}
    monitor = PlayedMonitor(captured("leader_killed", 19, names))
    for mode in MODES:
        text = screen(monitor, choices=Choices(mode))
        assert "[red]a[/]" in text
        assert text.replace("\n", "").isprintable()
