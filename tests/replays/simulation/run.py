"""Simulate one random fault and compare two monitors' statements with the ground truth."""

import math
import random
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.cluster.state import ClusterState, assess
from helios_desktop.core.diagnosis.incidents.title import cause_label
from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.projection.history.roles import leadership_intervals
from helios_gateway.simulation.engine.cluster import RaftCluster
from helios_gateway.simulation.engine.network import EventQueue, NetworkProfile
from helios_gateway.simulation.engine.raft import Raft
from helios_gateway.simulation.engine.raft_interface import Put, RaftSettings
from helios_gateway.simulation.engine.reports import PeerChanged, SimulationEvent, StateChanged
from helios_protocol.messages import PeerChange, StateChange
from helios_protocol.timestamps import NS
from tests.replays.judging import checks
from tests.replays.judging.statements import Period, StatedOutage
from tests.replays.simulation.actual import ANY, FLAPPING_ELECTIONS, UNKNOWN, Answers, Truth, leaderless, led_s
from tests.replays.simulation.faults import CAUSES, KINDS, LASTING_KINDS, LOST_CAUSES
from tests.replays.simulation.gateway import STATUS_PERIOD_S, Gateway, simulated_s, wall_ns
from tests.replays.simulation.incidents import IncidentTally, judge_incidents
from tests.replays.simulation.session import Monitor
from tests.support.incidents import stored_sentence

VARIANTS: Final = ("ours", "go")
"""Dialects with peer reports, which make it possible to infer the cause of a single fault."""
ALL_GATEWAYS: Final = "all gateways"
LEADER_ONLY: Final = "leader only"
RUN_S: Final = 60.0
STEP_S: Final = 0.1
FIRST_JUDGED_S: Final = 6.0
"""Time at which checks begin. Until then, the monitor is still connecting."""
ROUND_TRIP_S: Final = 1.0
BOUND_S: Final = STATUS_PERIOD_S + 2.0 + ROUND_TRIP_S
"""Maximum detection delay, excluding any delay caused by the fault itself."""

NO_LEADER_S: Final = 1.0
"""Total leaderless time above which the lack of a leader is itself a valid incident cause."""
NOTICED_S: Final = 15.0
"""Time after which a lost member must be reported as an incident."""

LEADERLESS_ERROR_S: Final = 0.5
"""Maximum overlap between a reported leaderless period and an actual leadership."""
OUTAGE_ERROR_S: Final = 2 * STEP_S
"""Tolerance for outage durations, since both ends of a true outage are sampled."""

Assess = Callable[[ClusterState, int], ClusterHealth]

_NO_SNAPSHOTS: Final = 1_000_000
_GO_SETTINGS: Final = RaftSettings(
    election_min_s=0.3, election_max_s=0.6, check_quorum=False, snapshot_threshold=_NO_SNAPSHOTS
)
_DOCUMENTED_SETTINGS: Final = RaftSettings(snapshot_threshold=_NO_SNAPSHOTS)


@dataclass(frozen=True)
class Scenario:
    """A single-fault scenario. Details such as the start time and the node are random.

    duration_s: duration of the fault, unless determined by its kind
    write_s:    interval between writes
    """

    kind: str
    is_leader: bool
    members: int = 3
    duration_s: float = RUN_S
    write_s: float = 0.3


def random_scenario(seed: int, kind: str = "") -> Scenario:
    """Generate a scenario from a seed. Passing `kind` does not affect the other fields."""
    rng = random.Random(f"{seed} scenario")
    random_kind = rng.choice(list(KINDS))
    return Scenario(
        kind or random_kind,
        is_leader=rng.random() < 0.5,
        members=rng.choice((3, 3, 4, 5, 7)),
        duration_s=rng.choice((rng.uniform(0.5, 8.0), rng.uniform(8.0, 35.0), RUN_S)),
        write_s=rng.choice((0.2, 0.3, 0.5, RUN_S)),
    )


@dataclass
class Tally:
    """Number of seconds for which a statement was false, unknown or correct."""

    false: int = 0
    unknown: int = 0
    right: int = 0

    def add(self, other: Tally) -> None:
        """Add the seconds of another tally."""
        self.false += other.false
        self.unknown += other.unknown
        self.right += other.right


@dataclass
class Result:
    """The outcome of one run for one monitor.

    found:            the incidents that the monitor detected
    false_statements: one line for each second with a false statement
    trace:            one line per second with all statements, if requested
    """

    seed: int
    kind: str
    variant: str
    connections: str
    plan: str
    tallies: dict[str, Tally] = field(default_factory=lambda: defaultdict(Tally))
    incidents: IncidentTally = field(default_factory=IncidentTally)
    found: list[Incident] = field(default_factory=list)
    false_statements: list[str] = field(default_factory=list)
    trace: list[str] = field(default_factory=list)

    @property
    def false(self) -> int:
        """Seconds with false statements, of all kinds."""
        return sum(tally.false for tally in self.tallies.values())


def statements(health: ClusterHealth) -> dict[str, Hashable]:
    """Return the monitor's statements, keyed by question (see `actual.Answers`)."""
    claims: dict[str, Hashable] = {
        "health": str(health.level),
        "writes": str(health.writes),
        "leader": UNKNOWN if health.leader is None else health.leader,
        "has_leader": UNKNOWN if health.has_leader is None else health.has_leader,
        "term": UNKNOWN if health.term is None else health.term,
        "tolerance": UNKNOWN if health.tolerance is None else health.tolerance,
    }
    for name, member in health.members.items():
        claims[f"role {name}"] = str(member.role)
        claims[f"reachability {name}"] = str(member.reachability)
    return claims


class _Cluster(RaftCluster):
    """A cluster that forwards events immediately, so that short-lived roles are not missed."""

    on_event: Callable[[SimulationEvent], None] | None = None

    def add_event(self, event: SimulationEvent) -> None:
        """Call `on_event` after the current action, since the state of the server is still changing."""
        if self.on_event is not None:
            self.event_queue.schedule(self.event_queue.now, self.on_event, event)


class Run:
    """A cluster with its gateways and monitors. The seed determines any details that the scenario does not specify."""

    def __init__(
        self, scenario: Scenario, variant: str, seed: int = 0, *, has_trace: bool = False, assess: Assess = assess
    ) -> None:
        rng = random.Random(f"{seed} truth")
        self.kind = scenario.kind
        is_leader = scenario.is_leader
        self.queue = EventQueue()
        is_go = variant == "go"
        settings = self._raft_settings(variant, seed)
        self.cluster = _Cluster(
            self.queue,
            random.Random(f"{seed} servers"),
            nodes=scenario.members,
            settings=settings,
            network_profile=NetworkProfile(),
            raft_class=self._raft_class(variant),
        )
        self._age_cluster(rng)
        self.truth = Truth(self.cluster, settings, BOUND_S, has_go_log=is_go)
        self.truth.sample()
        self._rng = rng
        self._has_trace = has_trace
        self._assess = assess
        delay_s = rng.uniform(0.001, 0.02)
        members = self.cluster.members()
        self.gateways = {
            node: Gateway(
                node, self.cluster, dialect=variant, phase_s=rng.uniform(0.0, STATUS_PERIOD_S), delay_s=delay_s
            )
            for node in members
        }
        self._first_leader = leader = self.truth.leader or members[0]
        self.monitors = self._start_monitors(leader)
        self.node = leader if is_leader else rng.choice([node for node in members if node != leader])
        self.start_s = self.queue.now
        self.affected = {self.node}
        self._fault_s = self.start_s + rng.uniform(8.0, 18.0)
        self._end_s = self._fault_s + scenario.duration_s
        self._write_s = scenario.write_s
        self._lost_s: dict[tuple[str, str], float] = {}
        plan = (
            f"{self.kind} of {self.node}, {'leader' if is_leader else 'follower'} of {len(members)}, "
            f"from {self._fault_s - self.start_s:.1f} to {self._end_s - self.start_s:.1f} s"
        )
        self.results = {name: Result(seed, self.kind, variant, name, plan) for name in self.monitors}

    def _raft_settings(self, variant: str, seed: int) -> RaftSettings:
        # The guide does not say that a leader without a majority steps down.
        return _GO_SETTINGS if variant == "go" or (variant == "guide" and seed % 2) else _DOCUMENTED_SETTINGS

    def _raft_class(self, _variant: str) -> type[Raft]:
        return Raft

    def _start_monitors(self, leader: str) -> dict[str, Monitor]:
        return {
            ALL_GATEWAYS: Monitor(list(self.gateways.values()), self.queue, self._rng),
            LEADER_ONLY: Monitor([self.gateways[leader]], self.queue, self._rng),
        }

    def run(self) -> list[Result]:
        """Run to the end, and return the result of each monitor."""
        self.cluster.on_event = self._on_event
        self.queue.schedule(self._fault_s, self._begin_fault, 0)
        self.queue.schedule(self.start_s, self._write, 0)
        for step in range(1, round(RUN_S / STEP_S) + 1):
            self.queue.run_until(self.start_s + step * STEP_S, None)
            for gateway in self.gateways.values():
                gateway.update()
            self.truth.sample()
            if step % round(1 / STEP_S) == 0:
                for name, monitor in self.monitors.items():
                    if monitor.tick() and step * STEP_S >= FIRST_JUDGED_S:
                        self._judge(self.results[name], monitor)
                        self._judge_lanes(self.results[name], monitor)
                        self._judge_good_news(self.results[name], monitor)
        for name, monitor in self.monitors.items():
            self._judge_leaderless(self.results[name], monitor)
            self._judge_outages(self.results[name], monitor)
            self._judge_incidents(self.results[name], monitor)
        return list(self.results.values())

    def _age_cluster(self, rng: random.Random) -> None:
        """Elect a leader and write some entries, so that there is something to lose."""
        term = rng.choice((0, 5, 170))
        for server in self.cluster.servers.values():
            server.storage.term = term
        self.queue.run_until(5.0, None)
        for leader in self.cluster.leaders():
            for number in range(rng.randrange(100, 1_000)):
                if leader.raft is not None:
                    leader.raft.propose(Put(number, number % 100, 100))
        self.queue.run_until(6.0, None)

    def later(self, delay_s: float, action: Callable[[], None]) -> None:
        """Call `action` after `delay_s` simulated seconds."""
        self.queue.schedule(self.queue.now + delay_s, lambda _: action(), 0)

    def _begin_fault(self, _: int) -> None:
        end = KINDS[self.kind](self, self.node, self._rng)
        self.queue.schedule(self._end_s, lambda _: end(), 0)

    def _write(self, number: int) -> None:
        for leader in self.cluster.leaders():
            if leader.raft is not None:
                leader.raft.propose(Put(number, number % 100, 100))
        self.queue.schedule(self.queue.now + self._write_s, self._write, number + 1)

    def _on_event(self, event: SimulationEvent) -> None:
        self.truth.sample()
        gateway = self.gateways.get(event.node)
        match event:
            case StateChanged(_, _, old_state, new_state, term) if gateway is not None:
                gateway.push("state_change", StateChange(old_state, new_state, term))
            case PeerChanged(_, _, event_type, peer_id, peer_address) if gateway is not None:
                gateway.push("peer_change", PeerChange(peer_id, event_type, peer_address))
            case _:
                pass

    # Comparison

    def _judge(self, result: Result, monitor: Monitor) -> None:
        # A gateway whose node is not the leader cannot know much, so only what is false counts.
        is_counted = result.connections != LEADER_ONLY or self.truth.leader == self._first_leader
        claims = statements(self._assess(monitor.state, monitor.now_ns))
        # After a break, the monitor needs two statuses to see a write.
        is_new = monitor.now_ns - monitor.state.writes.since_ns < BOUND_S * NS
        false: dict[str, str] = {}
        for question in sorted({*(item for item in self.truth.now if not item.startswith("led ")), *claims}):
            answer = claims.get(question, UNKNOWN)
            tally = result.tallies[question.partition(" ")[0]]
            if self.truth.is_right(question, answer) or (answer == "critical" and self._reaches_no_leader(monitor)):
                tally.right += is_counted
            elif answer == UNKNOWN or (answer == "idle" and is_new and self.truth.is_right(question, "working")):
                tally.unknown += is_counted
            else:
                tally.false += 1
                false[question] = f"{question} is {answer}, not {_text(self.truth.now.get(question))}"
        second = self.queue.now - self.start_s
        _add_false(result, second, false.values())
        if self._has_trace:
            result.trace.append(f"{second:3.0f} s  {_summary(claims, self.truth.now, false.keys())}")

    def _reaches_no_leader(self, monitor: Monitor) -> bool:
        """Return whether the monitor reaches some members but none has a working leader, which counts as critical."""
        reporting_nodes = [gateway.node for gateway in monitor.gateways if gateway.is_reporting]
        return bool(reporting_nodes) and all(
            self.truth.is_right(f"led {node}", answer=False) for node in reporting_nodes
        )

    def _count(self, result: Result, statement: str, text: str, *, is_right: bool) -> None:
        result.tallies[statement].add(Tally(false=not is_right, right=is_right))
        _add_false(result, self.queue.now - self.start_s, [] if is_right else [text])

    def _judge_lanes(self, result: Result, monitor: Monitor) -> None:
        """Check each lane's current span and any spans that began and ended within the last second."""
        for node, spans in monitor.state.role_spans.items():
            for span in {*spans[-1:], *(span for span in spans if span.since_ns > monitor.now_ns - NS)}:
                claims = {"role": str(span.role), "reachability": str(span.reachability)} if span.role else {}
                is_right = all(
                    item == UNKNOWN or self.truth.is_right(f"{name} {node}", item) for name, item in claims.items()
                )
                if span.role == "leader" and span.term is not None:
                    is_right = is_right and node in self.truth.terms.get(span.term, ())
                text = f"the lane of {node} is {span.role}, {span.reachability}, in term {span.term}"
                self._count(result, "lanes", text, is_right=is_right)

    def _judge_good_news(self, result: Result, monitor: Monitor) -> None:
        """Check that reported recoveries are real, and that nothing is resolved while the fault is ongoing."""
        resolutions = [
            alert.text for alert in monitor.alerts if alert.kind == "incident" and alert.until_ns is not None
        ]
        for event in monitor.events:
            key = (result.connections, event.node)
            if event.type == "node_unreachable":
                self._lost_s[key] = simulated_s(event.at_ns)
            elif event.type == "node_reachable":
                is_right = self.truth.is_right(f"reachability {event.node}", "reachable", self._lost_s.get(key, 0.0))
                self._count(result, "events", f"{event.node} is reachable again", is_right=is_right)
            elif (
                isinstance(event.body, Incident)
                and event.body.until_ns is not None
                and event.body.cause != "leader_change"
            ):
                resolutions.append(stored_sentence(event.body))
        is_lasting = self.kind == "same_id" or (self.kind in LASTING_KINDS and self.queue.now < self._end_s)
        for text in resolutions:
            self._count(result, "alerts", f"resolved while the fault lasts: {text}", is_right=not is_lasting)
        monitor.events.clear()
        monitor.alerts.clear()

    def _judge_outages(self, result: Result, monitor: Monitor) -> None:
        """Check that the range of each confirmed outage contains its true duration."""
        stops_s = [*leaderless(self.truth.writable), (self.truth.writable[-1][1], self.queue.now)]
        # While messages or disks are slow, a leader commits that much later.
        error_s = OUTAGE_ERROR_S + (0.0 if self.kind == "late_reports" else self.truth.extra_bound_s)
        for outage in (outage for outage in monitor.state.outages if outage.is_proved):
            stated_outage = StatedOutage.of(outage, wall_ns(0))
            true_s = checks.missed_length_s(stated_outage, (Period(*stop_s) for stop_s in stops_s), error_s)
            text = f"outage of {outage.text} from {stated_outage.since - self.start_s:.1f} s, not {true_s or 0:.1f} s"
            self._count(result, "outages", text, is_right=true_s is None)

    def _judge_leaderless(self, result: Result, monitor: Monitor) -> None:
        """Check the completed leaderless periods. Periods that the monitor did not report count as unknown."""
        tally = result.tallies["leaderless"]
        stated_periods = [
            (simulated_s(span.since_ns), simulated_s(span.until_ns))
            for span in leadership_intervals(monitor.state)
            if span.leader is None and span.is_known and span.until_ns < monitor.state.now_ns
        ]
        for since_s, until_s in stated_periods:
            wrong_s = led_s(self.truth.led, since_s, until_s)
            if wrong_s > LEADERLESS_ERROR_S + self.truth.extra_bound_s:
                tally.false += math.ceil(wrong_s)
                text = f"no leader from {since_s - self.start_s:.1f} to {until_s - self.start_s:.1f} s"
                _add_false(result, until_s - self.start_s, [f"{text}, although there was one for {wrong_s:.1f} s"])
        for since_s, until_s in leaderless(self.truth.led):
            if any(since < until_s and since_s < until for since, until in stated_periods):
                tally.right += math.ceil(until_s - since_s)
            else:
                tally.unknown += math.ceil(until_s - since_s)

    def _judge_incidents(self, result: Result, monitor: Monitor) -> None:
        causes = CAUSES.get(self.kind, frozenset())
        if result.connections == LEADER_ONLY and self._first_leader not in self.affected and causes & LOST_CAUSES:
            causes |= {"unreachable"}  # only the leader reports that
        if self.kind == "freeze" and self._end_s > self.start_s + RUN_S - NOTICED_S:
            causes |= {"unreachable"}  # only its uptime after the freeze shows that its machine was not off
        if len(self.truth.led) > FLAPPING_ELECTIONS:
            causes |= {"flapping"}
        until_s = min(self._end_s, self.start_s + RUN_S)
        is_due = self.kind in LASTING_KINDS and until_s - self._fault_s > NOTICED_S
        stops_s = [*leaderless(self.truth.led), (self.truth.led[-1][1], self.queue.now)]
        if sum(end_s - begin_s for begin_s, end_s in stops_s) > NO_LEADER_S:
            causes |= {"no_leader", "writes_stopped", "no_quorum_seen"}
        if result.connections == LEADER_ONLY and self._first_leader in self.affected and causes & LOST_CAUSES:
            causes |= {"no_quorum_seen"}
        if result.connections == LEADER_ONLY and (self._first_leader in self.affected or len(self.truth.led) > 1):
            is_due = False  # nothing reports the state of the others
        final = list(monitor.incidents.final.values())
        result.incidents = judge_incidents(
            final,
            monitor.incidents.stated,
            causes=causes,
            nodes=self.affected,
            leaders=self.truth.leaders,
            is_due=is_due,
        )
        result.found += final
        if self._has_trace:
            result.trace += [
                f"incident: {cause_label(item.main)} {item.nodes}: {item.text()}" for item in monitor.incidents.stated
            ]


def _add_false(result: Result, second: float, false: Collection[str]) -> None:
    if false:
        result.false_statements.append(f"{second:3.0f} s  {'; '.join(false)}")


def _text(answers: frozenset[Hashable] | None) -> str:
    return "a member" if answers is None else " or ".join(sorted(map(str, answers)))


def _summary(claimed: dict[str, Hashable], truth: Answers, false: Collection[str]) -> str:
    """Format all statements on one line, adding the ground truth where it differs."""
    parts: dict[str, list[str]] = defaultdict(list)
    for question, answer in claimed.items():
        name, _, node = question.partition(" ")
        right = truth.get(question)
        text = str(answer)
        if right is None or (answer not in right and ANY not in right):
            text += f" ({'FALSE, ' if question in false else ''}{_text(right)})"
        parts[node or name].append(text)
    return "  ".join(f"{name}: {', '.join(texts)}" for name, texts in parts.items())
