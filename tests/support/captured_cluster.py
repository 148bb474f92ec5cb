"""A fake cluster with one Go gateway per node, built from time-shifted captures of real traffic."""

import copy
import json
import random
from pathlib import Path
from typing import Any, Final

from msgspec.structs import replace

from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase
from helios_desktop.core.text.formatting import TimeStyle, moment
from helios_protocol.endpoints import RestCall
from helios_protocol.subscription import PING_FRAME
from tests.support.fakes import NS, FakeCluster
from tests.support.reducer_driver import START_S, load_capture

CAPTURES: Final = Path(__file__).parents[1] / "fixtures" / "captures"
GATEWAYS: Final = {"node-1": "10.20.0.11:8443", "node-2": "10.20.0.12:8443", "node-3": "10.20.0.13:8443"}
RAFT_OFF: Final = "Raft not enabled\n"
BEAT_S: Final = 5
_ENTRIES_A_SECOND: Final = 24


def _statuses(capture: str) -> list[dict[str, Any]]:
    rows = [json.loads(line) for line in (CAPTURES / capture).read_text("utf-8").splitlines()]
    frames = [json.loads(row["raw"]) for row in rows if row["dir"] == "recv" and row.get("opcode") == "text"]
    return [frame["data"] for frame in frames if frame["type"] == "status_update"]


LEADER: Final = _statuses("steady_leader_60s_query.jsonl")
FOLLOWER: Final = _statuses("steady_follower_60s_header.jsonl")
ANSWERS: Final = json.loads((CAPTURES / "rest_leader.json").read_text("utf-8"))


def replay(fake: FakeCluster, capture: str, observer: str, until_s: float) -> None:
    """Replay the first `until_s` seconds of a single-gateway capture as `observer`, adding pings and pongs."""
    for observation in load_capture(CAPTURES / capture):
        at_s = observation.received_ns / NS - START_S
        if at_s > until_s:
            break
        fake.now_s = START_S + at_s
        fake.see(replace(observation, observer=observer if observation.observer else ""))
        if observation.kind is Kind.TICK and round(at_s) % BEAT_S == 0:
            pong(fake, observer)


def pong(fake: FakeCluster, observer: str) -> None:
    """Simulate a ping and its pong, with a round-trip time of 1.8 ms."""
    fake.see(Observation(observer, 1, fake.now_ns, Kind.SENT, PING_FRAME))
    fake.now_s += 0.0018
    stamp = moment(fake.now_ns + 4_000_000, TimeStyle.UTC).isoformat()
    fake.see(Observation(observer, 1, fake.now_ns, Kind.FRAME, json.dumps({"type": "pong", "timestamp": stamp})))


class FakeGoCluster:
    """A three-node cluster observed through Go gateways. Set the attributes, then call `run`.

    Attributes:
        observed: Nodes whose gateways are monitored; all three by default.
        fake: The `FakeCluster` that receives the messages.
        leaders: Nodes that claim to be leader. More than one simulates a Raft safety violation.
        polled: Nodes whose gateways report their status only over REST.
        down: Nodes that send nothing and that the leader cannot reach.
        term: The term that all nodes report.
    """

    def __init__(self, *observed: str, name: str = "prod-eu", environment: str = "PROD") -> None:
        self.observed = observed or tuple(GATEWAYS)
        self.fake = FakeCluster(
            *(f"http://{GATEWAYS[node]}" for node in self.observed), name=name, environment=environment, start_s=START_S
        )
        self.leaders: tuple[str, ...] = ("node-3",)
        self.polled: frozenset[str] = frozenset()
        self.down: frozenset[str] = frozenset()
        self.term = 42
        self._contact_s = dict.fromkeys(GATEWAYS, int(START_S))
        self._began_s = START_S - 88_200.0
        self._rng = random.Random(4)
        self._beat = 0

    def open(self, *nodes: str) -> None:
        """Connect to the given nodes' gateways (by default, all observed ones) without sending a status."""
        for node in nodes or self.observed:
            for phase in (Phase.AUTHENTICATING, Phase.CONNECTING, Phase.SYNCING, Phase.LIVE):
                self.fake.phase(GATEWAYS[node], phase, token_expires_at_ns=self.fake.now_ns + 900 * NS)
            pong(self.fake, GATEWAYS[node])

    def lose(self, node: str, cause: Cause, **extra_fields: Any) -> None:
        """Simulate a connection failure, with a retry due in 8 seconds."""
        retry_at_ns = self.fake.now_ns + 8 * NS
        self.fake.phase(GATEWAYS[node], Phase.BACKOFF, cause, attempt=1, retry_at_ns=retry_at_ns, **extra_fields)

    def run(self, seconds: int) -> None:
        """Advance the clock, delivering periodic statuses, pongs and REST responses."""
        for _second in range(seconds):
            self.fake.now_s = float(int(self.fake.now_s) + 1)
            self.fake.tick()
            self._beat = int(self.fake.now_s - START_S)
            self._contact_s |= dict.fromkeys(GATEWAYS.keys() - self.down, int(self.fake.now_s))
            for number, node in enumerate(self.observed):
                if node not in self.down and self._phase(node) in {Phase.LIVE, Phase.POLLING}:
                    self._second(node, (self._beat + number) % BEAT_S)
        self.fake.now_s += 0.4

    def status(self, node: str) -> None:
        """Deliver a node's status over the WebSocket, or over REST if the node is polled."""
        text = json.dumps({"type": "status_update", "timestamp": self._stamp(), "data": self.data(node)})
        if node in self.polled:
            self.fake.rest(GATEWAYS[node], RestCall.STATUS, json.dumps(self.data(node)))
        else:
            self.fake.see(Observation(GATEWAYS[node], 1, self.fake.now_ns, Kind.FRAME, text))

    def answer(self, node: str, call: RestCall) -> None:
        """Deliver the captured leader's response to a REST call, adapted to `node`."""
        key = next(key for key in ANSWERS if key.partition("?")[0] == call.value)
        body = copy.deepcopy(ANSWERS[key]["body"])
        if call is RestCall.LATENCY:
            body["peers"] = {peer: self._measured(peer, body) for peer in GATEWAYS if peer != node}
        if call is RestCall.UPTIME_HISTORY:
            body["node_id"] = node
            body["stats"] |= {"total_restarts": 2, "total_crashes": 1}
        self.fake.rest(GATEWAYS[node], call, json.dumps(body))

    def commit_of(self, node: str) -> int:
        """Return the approximate current commit index."""
        return 104_000 + int(_ENTRIES_A_SECOND * (self.fake.now_s - START_S))

    def data(self, node: str) -> dict[str, Any]:
        """Return a captured leader or follower status, adapted to the node's current state."""
        is_leader = node in self.leaders
        status = copy.deepcopy((LEADER if is_leader else FOLLOWER)[self._beat // BEAT_S % len(FOLLOWER)])
        commit = self.commit_of(node) + self._rng.randrange(20)
        status["node"] = {"id": node, "state": "Leader" if is_leader else "Follower", "term": self.term}
        status["leader"] = {"id": node if is_leader else "", "address": "", "is_leader": is_leader}
        status["indices"] = {"last_log": commit, "last_log_term": self.term}
        status["indices"] |= {"commit_index": commit, "applied_index": commit}
        status["peers"] = [self._peer(status["peers"][number], node, commit) for number in range(2)]
        for peer, entry in zip((peer for peer in GATEWAYS if peer != node), status["peers"], strict=True):
            entry |= {"id": peer, "address": f"10.20.0.{10 + int(peer[-1])}:7000"}
            if is_leader:
                entry["latency"] |= {"last_contact_unix": self._contact_s[peer]}
            if is_leader and peer in self.down:
                entry["latency"] |= {"reachable": False, "consecutive_errors": 31, "connection_healthy": False}
        up_ms = int((self.fake.now_s - self._began_s) * 1000)
        status["uptime"] = f"{up_ms / 1000:.3f}s"
        status["uptime_stats"] |= {"current_uptime_ms": up_ms, "total_uptime_ms": up_ms}
        status["snapshot"] |= {
            "has_snapshot": True,
            "latest_snapshot_id": "41-101000",
            "latest_snapshot_index": 101_000,
        }
        return status

    def _second(self, node: str, second: int) -> None:
        if second == 0:
            self.status(node)
            if node not in self.polled:
                pong(self.fake, GATEWAYS[node])
        if second == 2 and node in self.leaders:
            self.answer(node, RestCall.LATENCY)
        if self._beat % 60 == 4:
            self.answer(node, RestCall.UPTIME_HISTORY)

    def _peer(self, entry: dict[str, Any], node: str, commit: int) -> dict[str, Any]:
        if node in self.leaders:
            entry["match_index"] = commit - self._rng.randrange(4)
            entry["next_index"] = commit + 1
        return entry

    def _measured(self, peer: str, body: dict[str, Any]) -> dict[str, Any]:
        status: dict[str, Any] = copy.deepcopy(body["peers"]["node-2"])
        status |= {"peer_id": peer, "last_contact_unix": self._contact_s[peer]}
        scale = 1.0 + 0.35 * self._rng.random() + 0.4 * (peer == "node-2")
        for kind in ("append_entries", "aggregated"):
            for key, value in status[kind].items():
                status[kind][key] = value * scale if key.endswith("_ms") else value
        if peer in self.down:
            status |= {"reachable": False, "consecutive_errors": 31}
        return status

    def _phase(self, node: str) -> Phase:
        observer = self.fake.monitor.state.observers.get(GATEWAYS[node])
        return Phase.IDLE if observer is None else observer.connection.phase

    def _stamp(self) -> str:
        return moment(self.fake.now_ns, TimeStyle.UTC).isoformat()
