"""The values of a card: only what the source reports, and no age that is a guess."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.formatting import UNKNOWN, TimeStyle
from helios_desktop.qt.wording.card_text import CardValue, cards_of
from tests.support.fakes import FakeCluster


def values_of(fake: FakeCluster) -> dict[str, CardValue]:
    state = fake.monitor.state
    return {value.label: value for value in cards_of(state, state.health, fake.now_ns, TimeStyle.UTC)[0].values}


def run(fake: FakeCluster, seconds: int) -> None:
    for _second in range(seconds):
        fake.now_s += 1
        for node in fake.monitor.state.members:
            fake.status(node)
        fake.tick()


def test_uptime_has_one_unit_and_is_valid_until_the_gateway_pushes_the_next(live: FakeCluster) -> None:
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    assert values_of(live)["Uptime"] == CardValue("Uptime", "3\xa0h")
    run(live, 40)
    assert not values_of(live)["Uptime"].is_old


def test_uptime_counts_on_between_two_reports(live: FakeCluster) -> None:
    live.frame("node1", "uptime", {"current_uptime": "11s"})
    run(live, 8)
    assert values_of(live)["Uptime"].text == "19\xa0s"
    live.frame("node1", "uptime", {"current_uptime": "19s"})
    assert values_of(live)["Uptime"].text == "19\xa0s"


def test_snapshot_has_an_age_only_if_it_is_known_when_it_was_taken(fake: FakeCluster) -> None:
    fake.go_live()
    status = {"node_id": "node1", "state": "Leader", "term": 4, "snapshot_last": 900}
    fake.frame("node1", "status", status)
    run(fake, 2)
    assert values_of(fake)["Last snapshot"].text == "index 900"
    fake.frame("node1", "snapshot", {"index": 950, "term": 4, "size_bytes": 1_000, "duration_ms": 5})
    run(fake, 14)
    assert values_of(fake)["Last snapshot"].text == "14\xa0s ago"


@pytest.mark.parametrize(("gap_s", "shown"), [(1, "3\xa0h"), (30, UNKNOWN)])
def test_uptime_from_before_a_long_gap_in_the_connection_is_not_shown(
    live: FakeCluster, gap_s: int, shown: str
) -> None:
    live.frame("node1", "uptime", {"current_uptime": "3h30m5s"})
    run(live, 1)
    status = live.monitor.state.observers["node1"].report.status
    assert status is not None
    live.now_s += gap_s
    live.see(replace(status.observation, epoch=2, received_ns=live.now_ns, text=status.observation.text + " "))
    live.tick()
    assert values_of(live)["Uptime"].text == shown
