"""A node's AppendEntries latency ends when its own status says that it no longer leads."""

import pytest

from helios_desktop.core.graphs.samples import value_at
from helios_desktop.core.projection.history.series import SeriesKey
from tests.support.fakes import NS
from tests.support.spec_messages import GATEWAY, SpecDriver

RANGE = {"count": 100, "avg_value_ms": 2, "min_value_ms": 1, "max_value_ms": 9}
PERCENTILES = RANGE | {"p50_value_ms": 2, "p90_value_ms": 4, "p99_value_ms": 8}


@pytest.mark.parametrize(("stats", "kind"), [(RANGE, "rpc_range"), (PERCENTILES, "rpc")])
@pytest.mark.parametrize(("state", "is_drawn"), [("Follower", False), ("Candidate", False), ("Leader", True)])
def test_latency_that_is_sent_every_15_s(stats, kind, state, is_drawn):
    driver = SpecDriver()

    def send():
        driver.frame(GATEWAY, "latency", {"aggregated": {"append_entries": stats}})

    for _message in range(3):
        driver.run(15)
        send()
    driver.wait(1)
    driver.data |= {"state": state, "leader": ""}
    driver.run(10)
    between_s = driver.state.now_ns / NS - 2
    driver.data |= {"state": "Leader", "leader": driver.data["node_id"]}
    driver.run(5)
    send()

    series = driver.series.get(SeriesKey(kind, "append_entries", "avg"))
    assert (value_at(series, between_s) is not None) is is_drawn
    assert value_at(series, driver.state.now_ns / NS) is not None
