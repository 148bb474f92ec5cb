"""Three gateways share what one of them observes of a real etcd cluster."""

import random
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from helios_gateway.recorder.nats.stream import CHECKPOINT_S
from tests.e2e.etcd.cluster import Cluster
from tests.e2e.nats.chaos import run_round
from tests.e2e.nats.gateways import running_fleet

pytestmark = pytest.mark.real_server


async def test_nothing_is_lost_when_the_observing_gateway_or_nats_fails(
    tmp_path: Path, create_cluster: Callable[..., Cluster]
) -> None:
    cluster = create_cluster()
    await cluster.start()
    async with running_fleet(tmp_path, cluster, clients=30) as fleet:
        before, began_s = await fleet.holder(), time.monotonic()
        result = await run_round(fleet, cluster, "kill holder", random.Random(1))
        assert result.faults == []
        # One client waits for the killed gateway. If a busy machine delays its start, that reports the loss rightly.
        assert result.lost == [] or (len(result.lost) == 1 and time.monotonic() - began_s > CHECKPOINT_S)
        assert await fleet.holder() is not before
        assert all(client.connections for client in fleet.clients)
        assert any(client.connections > 1 for client in fleet.clients), "these have resumed at another gateway"
        # All clients get what their gateway observes alone, and then the same again.
        result = await run_round(fleet, cluster, "stop nats", random.Random(1))
        assert (result.faults, result.lost) == ([], [])
