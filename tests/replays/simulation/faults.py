"""Random faults for simulated clusters, with their target nodes and recovery steps."""

import random
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from helios_gateway.simulation.engine.faults import (
    Add,
    ClusterFault,
    FaultError,
    Freeze,
    Heal,
    PacketLoss,
    Partition,
    Remove,
    Slow,
    SlowDisk,
    Start,
    Stop,
    TakeSnapshot,
    Thaw,
    Transfer,
)
from helios_gateway.simulation.engine.history import RPC_TIMEOUT_S
from tests.replays.simulation.gateway import STATUS_PERIOD_S

if TYPE_CHECKING:
    from tests.replays.simulation.run import Run

End = Callable[[], None]

# No delay makes a round trip longer than `RPC_TIMEOUT_S`, and no loss stops all heartbeats for seconds. Otherwise the
# nodes would be right to call their peers unreachable.


def _inject(run: Run, fault: ClusterFault) -> None:
    # The end of a fault may come too late, for a node that was removed.
    with suppress(FaultError):
        run.cluster.apply(fault)


def _kill(run: Run, node: str, _rng: random.Random) -> End:
    _inject(run, Stop(node))
    return lambda: _inject(run, Start(node))


def _freeze(run: Run, node: str, _rng: random.Random) -> End:
    _inject(run, Freeze(node))
    return lambda: _inject(run, Thaw(node))


def _partition(run: Run, node: str, _rng: random.Random) -> End:
    _inject(run, Partition((node,)))
    return lambda: _inject(run, Heal())


def _split(run: Run, node: str, rng: random.Random) -> End:
    """Separate half of the members from the others. With an even number, neither side has a majority."""
    others = [other for other in run.cluster.members() if other != node]
    side = (node, *rng.sample(others, (len(others) + 1) // 2 - 1))
    run.affected = set(side) if 2 * len(side) <= len(others) else {node, *others}
    _inject(run, Partition(side))
    return lambda: _inject(run, Heal())


def _drop_sent(run: Run, node: str, _rng: random.Random) -> End:
    _inject(run, Partition((node,), one_way=True))
    return lambda: _inject(run, Heal())


def _drop_received(run: Run, node: str, _rng: random.Random) -> End:
    others = tuple(other for other in run.cluster.members() if other != node)
    # Each of the others may still exchange messages with the rest.
    run.cluster.network.partition(frozenset(others), frozenset({node}), one_way=True)
    return lambda: _inject(run, Heal())


def _restart(run: Run, node: str, rng: random.Random) -> End:
    _inject(run, Stop(node))
    run.later(rng.uniform(0.1, 4.0), lambda: _inject(run, Start(node)))
    return _already_over


def _restart_in_turn(run: Run, nodes: Sequence[str], rng: random.Random) -> End:
    run.affected = set(nodes)
    pause_s = rng.uniform(11.0, 14.0)
    for number, node in enumerate(nodes):
        run.later(number * pause_s, partial(_inject, run, Stop(node)))
        run.later(number * pause_s + rng.uniform(0.5, 3.0), partial(_inject, run, Start(node)))
    return _already_over


def _crash_loop(run: Run, node: str, rng: random.Random) -> End:
    run.truth.is_crash_looping = True
    return _restart_in_turn(run, [node] * 4, rng)


def _rolling_restart(run: Run, _node: str, rng: random.Random) -> End:
    return _restart_in_turn(run, run.cluster.members()[:3], rng)


def _empty_disk(run: Run, node: str, rng: random.Random) -> End:
    nodes = run.cluster.members() if rng.random() < 0.3 else (node,)
    for wiped_node in nodes:
        _inject(run, Stop(wiped_node))

    def start() -> None:
        for wiped_node in nodes:
            _inject(run, Start(wiped_node, empty_disk=True))
        run.affected.update(nodes if nodes == (node,) else {*nodes, ""})
        run.truth.lost_disks.update(nodes)

    run.later(rng.uniform(0.1, 4.0), start)
    return _already_over


def _delay(run: Run, node: str, rng: random.Random) -> End:
    delay_ms = rng.choice((30.0, 100.0, 250.0))
    jitter_ms = rng.choice((0.0, 50.0, 150.0))
    link = rng.choice((node, node, None))
    if link is None:
        run.affected.update(("", *run.cluster.members()))
    _inject(run, Slow(delay_ms, link, jitter_ms))
    run.truth.is_disturbed = True
    run.truth.extra_bound_s = 2 * (delay_ms + jitter_ms) / 1e3
    return lambda: _end_disturbance(run, Heal())


def _loss(run: Run, node: str, rng: random.Random) -> End:
    loss = rng.uniform(0.05, 0.3)
    link = rng.choice((node, node, None))
    if link is None:
        run.affected.update(("", *run.cluster.members()))
    _inject(run, PacketLoss(loss, link))
    run.truth.is_disturbed = True
    run.truth.extra_bound_s = RPC_TIMEOUT_S + STATUS_PERIOD_S  # a failure is counted late, and stays for a report
    return lambda: _end_disturbance(run, Heal())


def _slow_disk(run: Run, node: str, rng: random.Random) -> End:
    delay_ms = rng.choice((50.0, 200.0, 700.0))
    _inject(run, SlowDisk(node, delay_ms))
    run.truth.is_disturbed = True
    run.truth.extra_bound_s = 2 * delay_ms / 1e3
    return lambda: _end_disturbance(run, SlowDisk(node, 0.0))


def _clock_skew(run: Run, node: str, rng: random.Random) -> End:
    run.gateways[node].clock_offset_s = rng.choice((-1, 1)) * rng.choice((0.5, 3.0, 20.0, 3600.0))
    return _already_over


def _transfer(run: Run, node: str, _rng: random.Random) -> End:
    run.affected = {run.truth.leader or ""}
    _inject(run, Transfer(None if node == run.truth.leader else node))
    return _already_over


def _add(run: Run, _node: str, _rng: random.Random) -> End:
    node = run.cluster.add()
    return lambda: _inject(run, Remove(node))


def _remove(run: Run, node: str, _rng: random.Random) -> End:
    _inject(run, Remove(node))
    return lambda: _inject(run, Add(node))


def _never_started(run: Run, _node: str, _rng: random.Random) -> End:
    node = run.cluster.add(is_started=False)
    run.affected = {node}
    return lambda: _inject(run, Start(node))


def _same_id(run: Run, node: str, rng: random.Random) -> End:
    other = rng.choice([other for other in run.cluster.members() if other != node])
    run.gateways[node].reported_id = other
    run.truth.same_id = frozenset({node, other})
    run.affected = {other}
    return _already_over


def _gateway_down(run: Run, node: str, _rng: random.Random) -> End:
    gateway = run.gateways[node]
    gateway.is_own_process = True
    gateway.is_up = False

    def start() -> None:
        gateway.is_up = True

    return start


def _node_down(run: Run, node: str, _rng: random.Random) -> End:
    run.gateways[node].is_own_process = True
    _inject(run, Stop(node))
    return lambda: _inject(run, Start(node))


def _late_reports(run: Run, node: str, rng: random.Random) -> End:
    gateways = rng.choice(([run.gateways[node]], list(run.gateways.values())))
    before_s = gateways[0].delay_s
    delay_s = rng.uniform(0.5, 8.0)
    run.truth.extra_bound_s = 2 * delay_s

    def set_delay(delay_s: float) -> None:
        for gateway in gateways:
            gateway.delay_s = delay_s

    set_delay(delay_s)
    return lambda: set_delay(before_s)


def _repeated_reports(run: Run, _node: str, _rng: random.Random) -> End:
    for gateway in run.gateways.values():
        gateway.repeats = True
    return _already_over


def _suspended_monitor(run: Run, _node: str, rng: random.Random) -> End:
    for monitor in run.monitors.values():
        monitor.suspend()
        run.later(rng.uniform(2.0, 25.0), monitor.resume)
    return _already_over


def _snapshot(run: Run, _node: str, _rng: random.Random) -> End:
    for node in run.cluster.members():
        _inject(run, TakeSnapshot(node))
    return _already_over


def _end_disturbance(run: Run, fault: ClusterFault) -> None:
    _inject(run, fault)
    run.truth.is_disturbed = False


def _already_over() -> None:
    """Do nothing. Used as the recovery step for self-healing and permanent faults."""


KINDS: Final[dict[str, Callable[[Run, str, random.Random], End]]] = {
    "kill": _kill,
    "restart": _restart,
    "empty_disk": _empty_disk,
    "freeze": _freeze,
    "partition": _partition,
    "drop_sent": _drop_sent,
    "drop_received": _drop_received,
    "delay": _delay,
    "loss": _loss,
    "slow_disk": _slow_disk,
    "clock_skew": _clock_skew,
    "transfer": _transfer,
    "add": _add,
    "remove": _remove,
    "never_started": _never_started,
    "same_id": _same_id,
    "gateway_down": _gateway_down,
    "node_down": _node_down,
    "late_reports": _late_reports,
    "repeated_reports": _repeated_reports,
    "suspended_monitor": _suspended_monitor,
    "snapshot": _snapshot,
    "split": _split,
    "crash_loop": _crash_loop,
    "rolling_restart": _rolling_restart,
}
"""Each function injects the fault into a node, and returns the function that ends it."""

CAUSES: Final[dict[str, frozenset[str]]] = {
    "kill": frozenset({"stopped"}),
    "node_down": frozenset({"stopped"}),
    "never_started": frozenset({"membership_change", "not_started"}),
    "add": frozenset({"membership_change"}),
    "snapshot": frozenset({"writes_stopped"}),  # behind a Go gateway
    "crash_loop": frozenset({"crash_loop", "stopped"}),
    "rolling_restart": frozenset({"stopped"}),
    "restart": frozenset({"stopped"}),
    "remove": frozenset({"membership_change", "stopped"}),  # a node that was removed stops
    # It is stopped, too, and gets its term and its log back from the leader.
    "empty_disk": frozenset({"data_lost", "stopped"}),
    "freeze": frozenset({"frozen"}),
    "partition": frozenset({"partitioned"}),
    "split": frozenset({"partitioned"}),
    "drop_sent": frozenset({"partitioned"}),
    "drop_received": frozenset({"partitioned"}),
    "delay": frozenset({"slow_replication", "slow_writes"}),
    "loss": frozenset({"packet_loss", "slow_replication", "slow_writes"}),
    "slow_disk": frozenset({"slow_replication", "slow_writes"}),
    "transfer": frozenset({"leader_change"}),
    "same_id": frozenset({"duplicate_id"}),
}
"""Accepted incident causes by fault kind. Other kinds should not cause an incident."""

LOST_CAUSES: Final = frozenset({"stopped", "frozen", "partitioned"})
LASTING_KINDS: Final = frozenset({"kill", "node_down", "freeze", "partition", "split", "drop_sent", "drop_received"})
"""Faults that make a member unavailable for their whole duration."""
