"""Clusters of any size, reported by gateways with the documented API."""

from helios_desktop.core.model.observation import Phase
from tests.support.fakes import FakeCluster
from tests.support.reducer_driver import latency, peer


class Ring:
    """A cluster of `count` members, or the given `names`, each with its own gateway. The first is the leader."""

    def __init__(self, count: int = 3, names: tuple[str, ...] = ()) -> None:
        self.names = names or tuple(f"node{number + 1}" for number in range(count))
        self.fake = FakeCluster()
        self.leaders = {self.names[0]: 4}
        """Maps each node that claims leadership to its term."""
        self.down: frozenset[str] = frozenset()
        self.stuck: frozenset[str] = frozenset()
        self.commit = 104_000
        for name in self.names:
            self.fake.phase(name, Phase.SYNCING)
            self.fake.phase(name, Phase.LIVE)
        self.beat()

    def beat(self, beats: int = 1, entries: int = 120) -> None:
        """For each beat, advance five seconds, commit `entries` entries, and send status and latency messages."""
        for _beat in range(beats):
            self.fake.wait(5)
            self.commit += entries
            for number, name in enumerate(self.names):
                if name not in self.down:
                    self._report(name, number)
            for name in self.leaders:
                self._measure(name)

    def _report(self, name: str, number: int) -> None:
        term = max(self.leaders.values(), default=5)
        leader = next((item for item, led in self.leaders.items() if led == term), "")
        behind = 2_400 if name in self.stuck else number % 3
        status = {
            "node_id": name,
            "state": "Leader" if name in self.leaders else "Follower",
            "term": self.leaders.get(name, term),
            "commit_index": self.commit - (0 if name in self.leaders else behind),
            "last_applied": self.commit - behind,
            "leader": name if name in self.leaders else leader,
            "peers": [item for item in self.names if item != name],
        }
        self.fake.frame(name, "status", status)

    def _measure(self, name: str) -> None:
        others = [item for item in self.names if item != name]
        peers = [
            peer(other, reachable=other not in self.down, errors=7 * (other in self.down), p50=0.4 + 0.17 * number)
            for number, other in enumerate(others)
        ]
        self.fake.frame(name, "latency", latency(*peers))
