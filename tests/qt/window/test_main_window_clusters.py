"""View state does not leak between clusters, and the palette finds protocol terms."""

import pytest

from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.qt.commands.palette_entries import TitleIndex, action_entries
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.fakes import FakeCluster
from tests.support.qt.fakes import show


@pytest.mark.slow
async def test_selection_and_filter_do_not_follow_to_another_cluster(watching: MainWindow, live: FakeCluster) -> None:
    panels = watching.panels
    other = FakeCluster("http://127.0.0.1:9090", name="Other")
    other.go_live()
    watching.view.navigator.open_node("node2")
    panels.timeline.header.choose(EventFilter(nodes=frozenset({"node2"}), types=frozenset({"error"})))
    panels.charts.range.select(live.now_s - 10, live.now_s)
    show(watching.view, live.monitor)
    assert (watching.view.node, panels.timeline.header.filter.nodes) == ("node2", frozenset({"node2"}))
    show(watching.view, other.monitor)
    assert watching.view.node is None
    assert panels.side.isHidden() is True
    assert panels.charts.range.selected is None
    assert panels.timeline.header.filter == EventFilter()
    assert panels.timeline.header.search.text() == ""


async def test_palette_finds_protocol_terms(watching: MainWindow) -> None:
    entries = [entry for entry in action_entries(watching.commands) if not entry.disabled_reason]
    titles = TitleIndex([(entry.title, entry.synonyms) for entry in entries])
    for word, action in {
        "subscription": "subscriptions.status",
        "uptime": "subscriptions.uptime",
        "snapshot": "subscriptions.snapshot",
        "metrics": "subscriptions.custom_metrics",
        "peers": "subscriptions.peer_changes",
        "errors": "events.errors",
    }.items():
        assert action in [entries[match.title_index].id for match in titles.find(word)[:3]], word
