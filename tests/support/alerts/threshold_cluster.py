"""Fake monitored cluster whose ticks carry the monitor's remarks, for tests of thresholds."""

import random

from helios_desktop.core.alerts.alerting import ClusterAlerting
from helios_desktop.core.alerts.delivery.channels import notification_record
from helios_desktop.core.alerts.delivery.notifier import Notifier
from helios_desktop.core.cluster.checkpoint import restore, store
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.remarks import with_remarks
from helios_desktop.core.model.threshold import Breach, Threshold
from helios_desktop.core.monitor.monitor import Monitor
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import Topic
from tests.support.alerts.monitored_cluster import ClusterWithMonitor
from tests.support.reducer_driver import NS, THREE

QUEUE = "metric:gauge:queue"
ERRORS = "metric:counter:errors"
LATENCY = "latency:append_entries:avg"


def settings_with(thresholds: dict[str, Threshold]) -> AlertSettings:
    """Return settings under which only these thresholds alert."""
    return AlertSettings(kinds=frozenset(), webhook="http://127.0.0.1:1/", thresholds={"prod": thresholds})


class ThresholdCluster(ClusterWithMonitor):
    """A cluster led by node1. `closed` lists the breaches that have ended."""

    def __init__(self, thresholds: dict[str, Threshold]) -> None:
        self.closed: list[Breach] = []
        self.commit = 100
        super().__init__(settings_with(thresholds))
        self.monitor.listen(self._collect)
        self.subscribe(frozenset(Topic))
        self.wait(1)

    def beat_with_contacts(self, leader: str = "node1", term: int = 1, but: tuple[str, ...] = ()) -> None:
        """Send no percentiles, which would take the place of the averages in the latency graph."""
        self.beat(leader, term, but=but)

    def subscribe(self, topics: frozenset[Topic]) -> None:
        """Subscribe to exactly these topics at every gateway."""
        for node in THREE:
            self.text(node, subscribe_frame(topics), Kind.SENT)

    def see(self, observation: Observation) -> tuple[Event, ...]:
        """Pass an observation to the monitor, as its `run` does."""
        if observation.kind is Kind.TICK and not observation.text:
            observation = with_remarks(observation, self.monitor._remarks)
            self.monitor._remarks = []
        return super().see(observation)

    def _collect(self, _observation: Observation, events: tuple[Event, ...]) -> None:
        self.closed += (event.body for event in events if isinstance(event.body, Breach) and event.body.is_closed)

    def report(
        self, seconds: int, *, nodes: tuple[str, ...] = THREE, commits: int = 10, lag: int = 0, **values: float
    ) -> None:
        """Send statuses from `nodes` once per second, and from node1 the given `queue`, `errors` and `latency`."""
        for _second in range(seconds):
            self.now_ns += NS // 2
            self.commit += commits
            for node in nodes:
                commit = self.commit - lag if node == "node3" else self.commit
                self.status(node, "Leader" if node == "node1" else "Follower", commit=commit)
            self.send("node1", **values)
            self.now_ns += NS // 2
            self.tick()

    def send(self, node: str, *, latency: float | None = None, **values: float) -> None:
        """Send the given values from one node."""
        if latency is not None:
            rpc = {"count": 100, "avg_value_ms": latency, "min_value_ms": 1.0, "max_value_ms": 4 * latency}
            self.frame(node, "latency", {"aggregated": {"append_entries": rpc}})
        metrics = {
            name: {"type": "counter" if name == "errors" else "gauge", "help": "", "value": value}
            for name, value in values.items()
        }
        if metrics:
            self.frame(node, "custom_metrics", metrics)

    def replace_monitor(self, *, resumes: bool) -> None:
        """Continue with a new monitor a minute later, from the stored state or from nothing."""
        state = restore(store(self.state))
        self.now_ns += 60 * NS
        self.monitor = Monitor(self.monitor.config, now_ns=lambda: self.now_ns, rng=random.Random(1))
        if resumes:
            self.monitor.resume(state)
        self.monitor.listen(self._collect)
        self.alerting.follow(self.monitor)
        self.live(*THREE)

    def replace_alerting(self, is_complete=lambda: True) -> None:
        """Forget all alerts, as a new process does. Call `replace_monitor` next."""
        self.alerting.stop()
        self.notifier = Notifier(lambda: self.settings, None, is_muted=lambda: self.is_muted, now=lambda: self.clock)
        self.alerting = ClusterAlerting(
            lambda: self.settings,
            self.notifier,
            notify=self.notified.append,
            now=lambda: self.clock,
            is_complete=is_complete,
        )

    @property
    def resolution(self) -> str:
        """The text that the webhook gets for the end of the only alert."""
        (entry,) = self.notifier.shared_log.values()
        return notification_record(entry.resolved)["text"]

    @property
    def statuses(self) -> list[str]:
        """The status of each notification so far."""
        return ["active" if alert.until_ns is None else "resolved" for alert in self.notified]
