"""Gateways that fold the same stream send the same to the clients that follow the leader."""

import random
from pathlib import Path

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.net.credentials import Credentials
from helios_gateway.backend import LEADER, NodeEvent, Notice, StateInvalidated
from helios_gateway.recorder.documented_messages import LeaderStateChange
from helios_gateway.recorder.observed_cluster import ObservedCluster
from tests.core.sources.etcd.captures import START_NS, observations


class Sharing:
    """A gateway that begins with the checkpoint of `other`. `sent` is what clients without a node get."""

    def __init__(self, folder: Path, other: "Sharing | None" = None) -> None:
        config = ClusterConfig("orders", (), Credentials())
        self.sent: list[object] = []
        self.monitor = Monitor(config, now_ns=lambda: START_NS, rng=random.Random(1))
        self.cluster = ObservedCluster(config, SettingsFile(folder))
        self.cluster._follow(self.monitor)
        self.monitor.apply_relayed((other or self).monitor.checkpoint())
        self.cluster.listen(self._on_notice)

    def _on_notice(self, notice: Notice) -> None:
        if isinstance(notice, NodeEvent) and notice.node == LEADER:
            self.sent.append(notice.body)
        elif isinstance(notice, StateInvalidated):
            node = self.cluster.main_node()
            self.sent += (self.cluster.status(node), self.cluster.latency(node), self.cluster.uptime(node))


@pytest.mark.slow
async def test_gateway_that_joins_later_sends_the_same(tmp_path: Path) -> None:
    first = Sharing(tmp_path)
    joined: list[tuple[int, Sharing]] = []
    for observation in observations("leader_killed"):
        known = len(first.sent)
        for gateway in (first, *(gateway for _known, gateway in joined)):
            gateway.monitor.apply_relayed([observation])
        if len(first.sent) > known:
            joined.append((len(first.sent), Sharing(tmp_path, first)))
    elected = {one.node_id for one in first.sent if isinstance(one, LeaderStateChange) and one.new_state == "Leader"}
    assert len(elected) > 1
    for known, gateway in joined:
        assert gateway.sent == first.sent[known:]
