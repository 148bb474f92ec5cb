"""Tests for the per-gateway data quality summary in `tail` output and export metadata."""

from pathlib import Path

from helios_desktop.core.cluster.observer_state import MessageCounters, ObserverState, Traffic
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.export.event_source import EVERYTHING, EventSource
from helios_desktop.core.export.metadata import merged_quality, quality_lines, read_meta, states_of
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.event import Gap
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.member_report import Capabilities
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.timeline.row import Query
from helios_desktop.core.timeline.timeline import LiveUpdate
from helios_protocol.endpoints import RestCall
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import NS, THREE, ReducerDriver, go_status_data, three_node_driver
from tests.support.reports import record


def test_only_gateways_that_sent_data_have_a_line() -> None:
    driver = ReducerDriver()
    driver.phase("gw1:8443", Phase.POLLING, Cause.SOCKET_BLOCKED)
    driver.phase("gw2:8443", Phase.BACKOFF, Cause.REFUSED)
    driver.rest("gw1:8443", RestCall.STATUS, go_status_data("node1", "Leader", 3, 5, THREE))
    assert quality_lines(driver.state) == ["gw1:8443 (node1): 0 messages, about 0 dropped, 1 REST response"]


def test_part_of_a_recording_has_only_the_gaps_of_its_time(tmp_path: Path) -> None:
    driver = three_node_driver()
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(5)
    driver.live("node1")
    driver.beat()
    driver.wait(60)
    full_path = tmp_path / "whole.helios"
    part = tmp_path / "part.helios"
    record(full_path, driver.observations)
    save(full_path, part, driver.now_ns, since_ns=driver.now_ns - 20 * NS)
    for path, gaps in ((full_path, 1), (part, 0)):
        with JournalReader(path) as reader:
            assert [len(state.gaps) for state in states_of(reader, EVERYTHING)] == [gaps]


def test_polled_member_has_neither_pushed_messages_nor_rest() -> None:
    line = quality_lines(FakeEtcdCluster(calm_s=1).state)[0]
    assert "pushed" not in line
    assert "REST" not in line


def test_counts_are_listed_and_summed_over_runs() -> None:
    counters = MessageCounters(unknown=3, partly_parsed=4, out_of_order=5, pushed=6, inferred=7)
    traffic = Traffic(messages=90, malformed=2, lost=8, counters=counters, clock_offset_ns=250_000_000)
    observer = ObserverState("a", capabilities=Capabilities(numbers_messages=True), traffic=traffic)
    state = ClusterState(observers={"a": observer}, gaps=tuple(Gap(name, "lost", NS) for name in "abb"))
    (line,) = quality_lines(state)
    assert " ".join(line.split()) == (
        "a: 90 messages, 8 dropped, 2 malformed, 3 of unknown type, 4 partially parsed, 5 out of order, "
        "1 interruption, 7 changes inferred, clock skew +250 ms"
    )
    totals = merged_quality([state, state, ClusterState(observers={"a": ObserverState("a")})])["gateways"]["a"]
    expected = {"messages": 180, "lost": 16, "lost_estimated": None, "protocol": None, "clock_offset_ms": 250}
    assert {key: totals[key] for key in expected} == expected


def test_export_has_the_gaps_that_touch_its_range() -> None:
    gaps = tuple(Gap("a", "lost", *times) for times in ((1, 9), (5, 12), (6, None), (15, 30), (20, 30)))
    live = LiveUpdate([], 0, 0, 0, is_new_log=True, state=ClusterState(gaps=gaps), now_ns=40)
    with EventSource(None, live).open(Query(filter=EventFilter(since_ns=10, until_ns=20))) as reader:
        assert read_meta(reader, exported_at_ns=40).gaps == gaps[1:4]
