"""`helios-desktop status`: a one-shot health check for people and scripts."""

import sys
from functools import partial
from typing import Final, TextIO

import click

from helios_desktop.cli import options as shared
from helios_desktop.cli import time_options
from helios_desktop.cli.cluster_status import ClusterStatus
from helios_desktop.cli.exit_codes import CommandResult, ExitCode, StopReason
from helios_desktop.cli.live_cluster import MonitorRunner, open_cluster
from helios_desktop.cli.output import json_text, print_exit_message, print_message, write_all
from helios_desktop.cli.source_options import ResolvedSource, cluster_argument
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.formatting import amount_text
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.terminal import escaped_line

TIMEOUT_S: Final = 20.0
"""Time limit when `--wait` is not given.

It is long enough for a connection attempt to time out, and for the health rules to then confirm the fault.
"""

_EXIT_CODES: Final = {
    Health.HEALTHY: ExitCode.SUCCESS,
    Health.DEGRADED: ExitCode.DEGRADED,
    Health.CRITICAL: ExitCode.CRITICAL,
    Health.UNKNOWN: ExitCode.HEALTH_UNKNOWN,
}


@shared.command("status", reports_health=True)
@shared.json_object
@click.option(
    "--wait",
    "wait_s",
    metavar="SECONDS",
    type=time_options.seconds,
    help="Wait up to SECONDS until the cluster is healthy, every address has reported, and no node lags.",
)
@cluster_argument
async def command(*, source: ResolvedSource, as_json: bool, wait_s: float | None) -> int:
    """Print a cluster's health and nodes, and exit with 0 if it is healthy.

    \b
    Examples:
      helios-desktop status prod
      helios-desktop status prod --json
      helios-desktop status prod --wait 120    between the steps of a rolling restart
    """  # noqa: D301 - the backspace stops Click from rewrapping the examples
    async with open_cluster(source) as cluster:
        return await print_status(cluster.make_monitor(None), wait_s, as_json=as_json, out=sys.stdout, err=sys.stderr)


async def print_status(monitor: Monitor, wait_s: float | None, *, as_json: bool, out: TextIO, err: TextIO) -> int:
    """Run `monitor` until there is a result, print it, and return the exit code.

    Args:
        monitor: A monitor that has not been started.
        wait_s: Maximum time to wait until it is safe to restart a node, or None to report the cluster's current health.
        as_json: Whether to print a JSON object instead of text.
        out: The stream for the result.
        err: The stream for messages.
    """
    runner = MonitorRunner(monitor, partial(print_message, err), retries_new_addresses=wait_s is not None)
    status = ClusterStatus(monitor.state)
    checkpoint_ns = 0

    def on_checkpoint() -> None:
        # A recorder starts by sending its stored state. Ignore the statuses in it, because they may predate the node
        # restart that the caller is waiting for.
        nonlocal checkpoint_ns
        checkpoint_ns = monitor.state.now_ns

    def update(observation: Observation, _events: tuple[Event, ...]) -> None:
        nonlocal status
        if runner.is_stopping:
            return  # closing the connections makes the health unknown
        status = ClusterStatus(monitor.state, checkpoint_ns)
        if observation.kind is not Kind.TICK:
            return  # some health rules are evaluated only at a tick

        is_done = status.is_conclusive if wait_s is None else not status.blockers()
        if is_done:
            runner.stop(CommandResult(StopReason.FINISHED))

    monitor.listen_to_jumps(on_checkpoint)
    result = await runner.run(wait_s or TIMEOUT_S, update)
    if result.reason is not StopReason.FINISHED:
        print_exit_message(err, result)
        return result.code

    write_all(out, [json_text(status.record(), out)] if as_json else status.lines())
    if wait_s is not None and (blockers := status.blockers()):
        reasons = " ".join(escaped_line(blocker.text) for blocker in blockers)
        print_message(err, f"Not ready after {amount_text(wait_s, 's')}. {reasons}")
        return _EXIT_CODES[blockers[0].level]
    return _EXIT_CODES[status.health.level]
