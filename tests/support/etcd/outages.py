"""A fake etcd cluster with ready-made faults, and its overview for the web page."""

from typing import Any

from helios_desktop.core.diagnosis.incidents.rows import incident_rows
from helios_desktop.service.overview import Overview
from helios_protocol.timestamps import NS
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.reducer_driver import START_S


class OutageCluster(FakeEtcdCluster):
    """A cluster of `a`, `b` and `c`, whose members can restart, flap or lose their quorum."""

    def restart(self, name: str) -> None:
        """Stop a member for 10 s, and let the cluster run for 30 s."""
        self.fail(name)
        self.run(10)
        self.change(name, started_s=self.now_ns // NS - START_S)
        self.connect(name)
        self.run(30)

    def lose_quorum(self) -> None:
        """Stop `b` and `c`, and let 20 s pass."""
        self.fail("b")
        self.fail("c")
        self.change("a", leader="", commits=False)
        self.run(20)

    def flap(self, count: int) -> None:
        """Cut off `c` briefly, `count` times."""
        for _flap in range(count):
            self.fail("c")
            self.run(5)
            self.connect("c")
            self.run(6)

    def overview(self) -> Overview:
        """Return an overview of the incidents so far."""
        return Overview("orders", "", incident_rows(self.events))

    def describe(self) -> dict[str, Any]:
        """Return the web page's data."""
        return self.overview().describe(self.state, self.now_ns)
