"""Tests for the outage that a calm headline recalls."""

from datetime import UTC

from helios_desktop.core.timeline.recent_outage import worst_recent_outage
from helios_protocol.timestamps import NS
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.timelines import build_live_timeline


def test_worst_outage_of_the_last_day_is_told_in_the_words_of_its_row():
    cluster = FakeEtcdCluster(1)
    for length_s in (40, 15):
        cluster.change("a", syncs=0, commits=False, pending=3)
        cluster.run(length_s)
        cluster.change("a", syncs=10, commits=True, pending=0)
        cluster.run(40)
    periods = build_live_timeline(cluster.observations).periods()
    longer, shorter = sorted((row for row in periods if row.outage), key=lambda row: row.at_ns)

    row, text = worst_recent_outage(periods, cluster.state.now_ns, UTC)

    assert row == longer
    assert text.startswith("Today at ")
    assert text.endswith(f", {longer.outage.phrase} (worst of 2)")
    assert worst_recent_outage(periods, longer.until_ns + 86_400 * NS, UTC)[0] == shorter
    assert worst_recent_outage(periods, shorter.until_ns + 86_400 * NS, UTC) == (None, "")
