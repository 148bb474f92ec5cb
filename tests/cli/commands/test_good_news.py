"""Good news in a summary covers all that was asked for, or says what it leaves out."""

import json
import time
from datetime import UTC

import pytest

from helios_desktop.cli.cluster_status import ClusterStatus
from helios_desktop.cli.time_options import TimeRange
from helios_desktop.core.export.report_loader import read_summary
from helios_desktop.core.export.summary import build_summary
from helios_desktop.core.model.event_filter import ALL_TIME, TimeWindow
from helios_desktop.core.timeline.data_gaps import gaps_around
from helios_protocol.timestamps import NS, format_timestamp
from tests.core.diagnosis.health.spec_cluster import FakeSpecCluster, address_of
from tests.support.command_line import run
from tests.support.reducer_driver import THREE
from tests.support.reports import record
from tests.support.spec_messages import spike_story

HOUR_NS = 3600 * NS


def fields_of(cluster, tmp_path, within=ALL_TIME):
    summary = read_summary(record(tmp_path / "run.helios", cluster.observations), within, ALL_TIME)
    return build_summary(summary, [], UTC).fields


@pytest.mark.parametrize(("margin_s", "count"), [(60, 0), (61, 2)])
def test_a_minute_at_either_end_is_no_gap(margin_s, count):
    span = 10 * HOUR_NS, 20 * HOUR_NS

    assert len(gaps_around(span, TimeWindow(span[0] - margin_s * NS, span[1] + margin_s * NS))) == count
    assert not gaps_around(span, ALL_TIME)


def test_only_a_clusters_history_should_reach_the_present():
    since = TimeWindow(HOUR_NS)

    assert TimeRange(now_ns=2 * HOUR_NS).asked(since) == TimeWindow(HOUR_NS, 2 * HOUR_NS)
    assert TimeRange(now_ns=2 * HOUR_NS).asked(ALL_TIME) == ALL_TIME
    assert TimeRange().asked(since) == since


@pytest.mark.slow
async def test_unrecorded_time_is_a_gap_but_the_future_is_not(tmp_path, monkeypatch, capsys):
    cluster = FakeSpecCluster()
    monkeypatch.setattr("time.time_ns", lambda: cluster.now_ns + HOUR_NS)
    monkeypatch.setattr("helios_desktop.cli.commands.export.make_clock", lambda: time.time_ns)
    source = str(record(tmp_path / "run.helios", cluster.observations))
    times = [
        "--since",
        format_timestamp(cluster.now_ns - HOUR_NS),
        "--until",
        format_timestamp(cluster.now_ns + 9 * HOUR_NS),
    ]

    assert await run(["export", source, *times, "--out", str(tmp_path / "run.jsonl")]) == 0
    assert await run(["report", source, *times, "--out", str(tmp_path / "run.html")]) == 0
    assert "The report has 2 gaps, the first at" in capsys.readouterr().err
    assert await run(["incidents", source, *times]) == 0

    meta = json.loads((tmp_path / "run.jsonl").read_text().splitlines()[0])
    reasons = [gap["reason"] for gap in meta["range_summary"]["gaps"]]
    assert (reasons, meta["complete"]) == (["before the history begins", "after the history ends"], True)
    for text in (meta["range_summary"]["title"], (tmp_path / "run.html").read_text(), capsys.readouterr().err):
        assert "No data for 1 h 59 min" in text.replace("\N{NO-BREAK SPACE}", " ")


@pytest.mark.slow
async def test_incidents_mentions_a_spike_on_standard_error(tmp_path, capsys):
    assert await run(["incidents", str(record(tmp_path / "run.helios", spike_story())), "--json"]) == 0

    printed = capsys.readouterr()
    assert "also in this range: Latency spike: 80" in printed.err
    assert "spike" not in printed.out


@pytest.mark.slow
def test_coverage_names_nodes_that_were_added_later(tmp_path):
    cluster = FakeSpecCluster(monitored=THREE[:1])
    cluster.run(60)
    cluster.reconnect(THREE[1:])
    added_ns = cluster.now_ns
    cluster.run(20)

    assert (
        "Monitored for only part of the range: node2 and node3." in fields_of(cluster, tmp_path)["Monitoring coverage"]
    )
    (tmp_path / "run.helios").unlink()
    assert fields_of(cluster, tmp_path, TimeWindow(added_ns + NS))["Monitoring coverage"] == "All 3 nodes. No gaps."


@pytest.mark.slow
@pytest.mark.parametrize("writes", [0, 50])
def test_summary_says_when_nothing_was_committed(tmp_path, writes):
    fields = fields_of(FakeSpecCluster(writes=writes), tmp_path)

    assert ("No writes were seen" in fields["Impact"], "No writes for" in fields["Status"]) == (not writes, not writes)


@pytest.mark.slow
def test_status_does_not_deny_a_recovery_after_the_range(tmp_path):
    cluster = FakeSpecCluster()
    cluster.fail(THREE[1:])
    cluster.write(*[0] * 8)
    until_ns = cluster.now_ns - 10 * NS
    cluster.reconnect(THREE[1:])
    for node in THREE[1:]:
        cluster.report_uptime(node, 1)
    cluster.write(*[50] * 10)

    fields = fields_of(cluster, tmp_path, TimeWindow(None, until_ns))

    assert "until about" in fields["Impact"]
    assert "Writes had not resumed yet." in fields["Status"]


def test_status_prints_the_warning():
    cluster = FakeSpecCluster()
    assert ClusterStatus(cluster.state).record("prod", is_ready=None)["warning"] is None

    cluster.frame(address_of("node2"), "error", {"error": "Bad segment"})
    status = ClusterStatus(cluster.state)

    assert status.record("prod", is_ready=None)["warning"].endswith("Bad segment.")
    assert status.warning in status.lines()
