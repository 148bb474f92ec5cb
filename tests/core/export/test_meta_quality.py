"""The last lines of `tail`, with the data quality of each gateway."""

from pathlib import Path

from helios_desktop.core.export.event_source import EVERYTHING
from helios_desktop.core.export.meta import quality_lines, states_of
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.recordings.saving import Creator, save
from helios_desktop.core.sources.helios.rest import RestCall
from tests.support.fold_driver import NS, THREE, FoldDriver, real_data, three_live
from tests.support.polled_cluster import PolledCluster
from tests.support.reports import record


def test_only_gateways_that_sent_data_have_a_line() -> None:
    driver = FoldDriver()
    driver.phase("gw1:8443", Phase.POLLING, Cause.SOCKET_BLOCKED)
    driver.phase("gw2:8443", Phase.BACKOFF, Cause.REFUSED)
    driver.rest("gw1:8443", RestCall.STATUS, real_data("node1", "Leader", 3, 5, THREE))
    assert quality_lines(driver.state) == [
        "gw1:8443 (node1): 0 messages, about 0 dropped, 0 notifications, 1 REST response"
    ]


def test_part_of_a_recording_has_only_the_gaps_of_its_time(tmp_path: Path) -> None:
    driver = three_live()
    driver.phase("node1", Phase.BACKOFF, Cause.SERVER_CLOSED)
    driver.wait(5)
    driver.live("node1")
    driver.beat()
    driver.wait(60)
    whole, part = tmp_path / "whole.helios", tmp_path / "part.helios"
    record(whole, driver.observations)
    save(whole, part, Creator("test", driver.now_ns), since_ns=driver.now_ns - 20 * NS)
    for path, gaps in ((whole, 1), (part, 0)):
        with JournalReader(path) as reader:
            assert [len(state.gaps) for state in states_of(reader, EVERYTHING)] == [gaps]


def test_polled_member_has_neither_pushed_messages_nor_rest() -> None:
    line = quality_lines(PolledCluster(calm_s=1).state)[0]
    assert "pushed" not in line
    assert "REST" not in line
