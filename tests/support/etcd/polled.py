"""An etcd cluster whose responses a test sets."""

import json

import msgspec

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.model.report import MemberReport
from helios_desktop.etcd.live.metrics import LINK_HEARTBEATS, RECEIVED, SENT, Scrape
from helios_desktop.etcd.live.responses import MEMBER_LIST, METRICS, STATUS
from helios_protocol.timestamps import NS
from tests.support.etcd.captures import START_NS


class PolledCluster:
    """Members called a, b and c, at the addresses `a:1` and so on. Nobody writes.

    responding: the addresses of the members that run
    metrics:    by address, the values that differ from those of a healthy member
    """

    def __init__(self, size: int = 2) -> None:
        self.state = ClusterState(now_ns=START_NS)
        self.epoch = 0
        self.events: list[Event] = []
        names = "abc"[:size]
        self.members: list[dict[str, object]] = [
            {"ID": str(number), "name": name} for number, name in enumerate(names, 1)
        ]
        self.responding = [f"{name}:1" for name in names]
        self.metrics: dict[str, dict[str, float]] = {}
        self.without_metrics: set[str] = set()
        self.observations: list[Observation] = []
        self.connect(*self.responding)

    def see(self, observation: Observation) -> None:
        """Fold an observation."""
        self.state, events = fold(self.state, observation)
        self.events += events
        self.observations.append(observation)

    def connect(self, *addresses: str) -> None:
        """Let these connections become live."""
        self.epoch += 1
        for address in addresses:
            change = ConnectionChange(Phase.LIVE, source="etcd")
            self.see(connection_observation(address, self.epoch, self.state.now_ns, change))

    def fail(self, address: str, cause: Cause = Cause.REFUSED) -> None:
        """Let a connection fail."""
        change = ConnectionChange(Phase.BACKOFF, cause, source="etcd")
        self.see(connection_observation(address, self.epoch, self.state.now_ns, change))

    def respond(self, address: str, source: str, body: object) -> None:
        """Receive a response: a text, or what is encoded as JSON."""
        text = body if isinstance(body, str) else msgspec.json.encode(body).decode()
        epoch = self.state.observers[address].connection.epoch
        self.see(Observation(address, epoch, self.state.now_ns, Kind.REST, text, source, 200))

    def run(self, seconds: int, **status: object) -> None:
        """Let all respond, with these additional fields in their statuses. `a` is leader."""
        revision = status.pop("revision", "9")
        for _second in range(seconds):
            for address in self.responding:
                number = _number(address)
                header = {"member_id": str(number), "cluster_id": "7", "revision": revision}
                raft: dict[str, object] = {"leader": "1", "raftTerm": "2", "raftIndex": "5", "raftAppliedIndex": "5"}
                raft |= {"isLearner": "isLearner" in self.members[number - 1], "version": "3.5.16"}
                if not raft["isLearner"]:
                    self.respond(address, MEMBER_LIST, json.dumps({"header": header, "members": self.members}))
                self.respond(address, STATUS, {"took_ms": 2, "response": {"header": header, **raft, **status}})
                if self.state.now_ns // NS % 2 and address not in self.without_metrics:
                    self.respond(address, METRICS, self._scrape(address))
            self.see(tick(self.state.now_ns + NS))

    def _scrape(self, address: str) -> Scrape:
        peers = [_number(other) for other in self.responding if other != address]
        values = {LINK_HEARTBEATS: 72.0 * len(peers)}
        for peer in peers:
            values |= {f'{RECEIVED}{{From="{peer}"}}': 1000, f'{SENT}{{To="{peer}"}}': 1000}
        interval_ms = 2000 if self.report(address).measured else None
        return Scrape(5, values | self.metrics.get(address, {}), interval_ms)

    def report(self, address: str) -> MemberReport:
        """Return what the member at this address has reported."""
        return self.state.observers[address].report

    @property
    def incidents(self) -> list[Incident]:
        """The incidents in all events so far."""
        return [event.body for event in self.events if isinstance(event.body, Incident)]

    @property
    def texts(self) -> list[str]:
        """What the incidents say."""
        return [incident.text() for incident in self.incidents]


def without_metrics() -> PolledCluster:
    """Return a healthy cluster whose members have served no metrics for a while."""
    cluster = PolledCluster(3)
    cluster.without_metrics = set(cluster.responding)
    cluster.run(12)
    return cluster


def _number(address: str) -> int:
    return "abc".index(address[0]) + 1
