"""The details of an incident or a breach say when someone was told."""

import pytest
from msgspec.structs import replace

from helios_desktop.core.model.observation import Cause, tick
from helios_desktop.core.model.remarks import with_remarks
from helios_desktop.core.model.threshold import Breach, Threshold
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_desktop.core.text.formatting import TimeStyle, time_text
from helios_desktop.core.timeline.deliveries import AlertTopic
from helios_desktop.qt.inspector.delivery_list import DeliveryList
from helios_desktop.qt.window.main_window import MainWindow
from tests.support.captured_cluster import FakeGoCluster
from tests.support.deliveries import SENT
from tests.support.fakes import FakeCluster, strict_tasks
from tests.support.qt.fakes import show, view_of
from tests.support.waiting import until

pytestmark = pytest.mark.slow


async def test_incident_lists_only_its_own_deliveries(window: MainWindow, cluster: FakeGoCluster) -> None:
    cluster.down = frozenset({"node-2"})
    cluster.lose("node-2", Cause.REFUSED)
    cluster.run(17)
    live = cluster.fake
    incident = live.monitor.state.open_incidents[0]
    live.monitor.record_delivery(replace(SENT, subject=incident.subject, since_ns=incident.since_ns))
    live.monitor.record_delivery(replace(SENT, alert_id="other", kind="server_error", channel="command"))

    show(window.view, live.monitor)
    window.panels.show_why()

    text = window.panels.why.text.plain_text
    assert "Alert sent to the webhook." in text
    assert "to the command" not in text


async def test_crossing_of_a_threshold_lists_its_deliveries(window: MainWindow, live: FakeCluster) -> None:
    breach = Breach("lag", Threshold(above=5), "Lag above 5", since_ns=live.now_ns, worst=9, worst_text="9")
    live.see(with_remarks(tick(live.now_ns), [breach]))
    crossing = live.monitor.log.end - 1
    live.wait(1)
    live.monitor.record_delivery(replace(SENT, kind="threshold", subject="lag", since_ns=breach.since_ns))
    show(window.view, live.monitor)
    await until(lambda: window.view.periods)

    window.panels.seek(crossing)

    assert "Alert sent to the webhook." in window.panels.inspector.make_body()


async def test_earlier_deliveries_come_from_the_journal(recorded: FakeCluster) -> None:
    monitor = recorded.monitor
    monitor.record_delivery(SENT)
    await monitor.flush_recording()
    monitor.replace_projection(monitor.state, SeriesStore(), recorded.now_ns)
    topic = AlertTopic(SENT.kind, SENT.subject, (1, recorded.now_ns))
    tasks = strict_tasks()
    sections: list[str] = []
    deliveries = DeliveryList(view_of(recorded), tasks, lambda: sections.append(deliveries.section(topic)))

    assert deliveries.section(topic) == ""
    await until(lambda: sections)
    await tasks.close()

    assert time_text(recorded.now_ns, TimeStyle.UTC) in sections[0]
