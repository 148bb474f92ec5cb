"""Results and incidents from comparing the members' data hashes."""

import json
from collections.abc import Sequence
from itertools import chain, repeat
from typing import Any

import pytest

from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.monitor.data_comparison import compare_data
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.source import DataPosition
from helios_desktop.etcd.live.metrics import Scrape
from helios_desktop.etcd.live.responses import DATA_HASH, METRICS
from tests.support.etcd.fake_cluster import FakeEtcdCluster, idle_cluster


class HashingMember:
    """A fake session that returns scripted `(hash, compact revision)` pairs. A None entry simulates a failure."""

    def __init__(self, cluster: FakeEtcdCluster, name: str, hashes: Sequence[tuple[int, int] | None]) -> None:
        self._cluster = cluster
        self._name = name
        self._hashes = chain(hashes, repeat(hashes[-1]))
        self.position = DataPosition(10, 20, 20)

    async def read_position(self) -> DataPosition:
        """Return a fixed position."""
        return self.position

    async def read_data_hash(self, revision: int, comparison: int) -> None:
        """Observe the next hash."""
        result = next(self._hashes)
        if result is None:
            raise CallError(Failure(Cause.TIMEOUT, "timed out"))
        response = {"hash": result[0], "compact_revision": str(result[1])}
        text = json.dumps({"revision": revision, "comparison": comparison, "response": response})
        self._cluster.respond(self._name, DATA_HASH, text)


async def compare(cluster: FakeEtcdCluster, **hashes: Sequence[tuple[int, int] | None]) -> str:
    """Compare members with the given hashes and return the user-facing result."""
    cluster.run(6)
    sessions: dict[str, Any] = {
        name: HashingMember(cluster, name, member_hashes) for name, member_hashes in hashes.items()
    }
    result = await compare_data(sessions, lambda: cluster.state)
    cluster.run(1)
    return " ".join(result.lines)


async def test_compaction_between_two_hashes_is_no_difference() -> None:
    cluster = idle_cluster(3)
    message = await compare(cluster, a=[(5, -1), (6, 4)], b=[(6, 4)], c=[(6, 4)])
    assert message == "The data on a, b and c is the same at revision 10."
    assert cluster.incidents == []
    message = await compare(cluster, a=[(5, -1)], b=[(6, 4)], c=[(6, 4)])
    assert message.startswith(
        "The data on b and c is the same at revision 10. a was not compared: the history was compa"
    )
    assert cluster.incidents == []


@pytest.mark.slow
@pytest.mark.parametrize("compact_revision", [1, 8])
@pytest.mark.parametrize(("applied_index", "differs"), [(20, True), (17, False), (0, False)])
async def test_lower_revision_is_a_difference_unless_it_is_lag(
    applied_index: int, differs: bool, compact_revision: int
) -> None:
    cluster = idle_cluster(3)
    cluster.run(6)
    sessions: dict[str, Any] = {name: HashingMember(cluster, name, [(5, compact_revision)]) for name in "ab"}
    sessions["c"] = HashingMember(cluster, "c", [(5, 1)])
    sessions["c"].position = DataPosition(7, 20, applied_index)
    result = await compare_data(sessions, lambda: cluster.state)
    assert result.lines[0].startswith("The data differs: c has applied") is differs
    assert result.is_same is (compact_revision == 1 and not differs)


async def test_single_hash_ignores_earlier_comparison() -> None:
    cluster = idle_cluster(3)
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(5, 1)])
    assert await compare(cluster, a=[(5, 1)], b=[None]) == (
        "No result: fewer than two members could be compared. a was not compared: no other member has sent a hash. "
        "b was not compared: timed out. c was not compared: not connected."
    )


async def test_difference_that_is_not_confirmed_is_no_incident() -> None:
    cluster = idle_cluster(3)
    assert "is the same" in await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(7, 1), (5, 1)])
    message = await compare(cluster, a=[(5, 1)], b=[(7, 1), (5, 1)] * 2, c=[(5, 1), (7, 1)] * 2)
    assert message.endswith("no second comparison confirmed that. Change nothing, and compare again.")
    assert cluster.incidents == []


async def test_confirmed_difference_persists_until_match() -> None:
    cluster = idle_cluster(3)
    message = await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(7, 1)])
    assert message.index("Back up") < message.index("replace c")
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[None])
    assert [(incident.cause, *incident.nodes) for incident in cluster.state.open_incidents] == [("data_differs", "c")]
    before = cluster.state.health.level
    await compare(cluster, a=[(5, 1)], b=[(5, 1)], c=[(5, 1)])
    assert before == Health.CRITICAL
    assert cluster.state.health.level == Health.HEALTHY


async def test_no_majority_is_critical_without_delete_advice() -> None:
    cluster = idle_cluster(2)
    assert "delete nothing" in await compare(cluster, a=[(6, 1)], b=[(7, 1)])
    assert cluster.state.health.headline == "Data differs within the cluster"
    assert [incident.text() for incident in cluster.incidents] == ["data differs within the cluster"]
    assert [incident.main.detail for incident in cluster.state.open_incidents] == ["a / b at revision 10"]
    cluster.fail("b", Cause.TIMEOUT)
    cluster.connect("b")
    cluster.run(10)
    assert cluster.state.health.headline == "Data differs within the cluster"
    # A member that is replaced has other data afterwards.
    cluster.respond("b", METRICS, Scrape(5, {}, has_restarted=True))
    cluster.run(10)
    assert cluster.state.health.level is Health.HEALTHY
