"""`helios-desktop SOURCE` without a display: the headline, the members and the last incidents, kept up to date."""

from collections import deque
from typing import Final, TextIO

from helios_desktop.cli.event_lines import line_start
from helios_desktop.cli.live_cluster import Listener, print_live
from helios_desktop.cli.output import Output
from helios_desktop.cli.prompt import is_asking
from helios_desktop.core.cluster.health import ClusterHealth, Health, MemberHealth
from helios_desktop.core.cluster.replication import IN_FLIGHT_LAG
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event, summary
from helios_desktop.core.model.formatting import time_text
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.report import Role
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.tls import NOT_VERIFIED
from helios_desktop.core.system.terminal import escaped, escaped_line, printable, unescaped

MAX_INCIDENTS: Final = 10
_CLEAR: Final = "\x1b[H\x1b[2J"
_COLOURS: Final = {
    Health.HEALTHY: "\x1b[1m",
    Health.DEGRADED: "\x1b[1;33m",
    Health.CRITICAL: "\x1b[1;31m",
    Health.UNKNOWN: "\x1b[1m",
}
_RESET: Final = "\x1b[0m"


async def show_overview(monitor: Monitor, *, out: TextIO, err: TextIO, colour: bool) -> int:
    """Run `monitor`, and write the status of the cluster. Returns the exit code.

    A terminal is redrawn at each tick. A pipe or file gets a new paragraph if the headline, the verdict on writes
    or a member changes.
    """
    incidents: deque[str] = deque(maxlen=MAX_INCIDENTS)
    is_terminal = out.isatty()

    def make_listener(output: Output) -> Listener:
        shown: object = None

        def listener(observation: Observation, events: tuple[Event, ...]) -> None:
            nonlocal shown
            incidents.extend(
                f"{line_start(event.at_ns, event.severity, None, is_coloured=colour)} {escaped(summary(event))}"
                for event in events
                if isinstance(event.body, Incident)
            )
            if observation.kind is not Kind.TICK or (is_terminal and is_asking()):
                return
            state = monitor.state
            health = state.health
            blind_spot = [f"  {escaped(health.blind_spot)}", ""] if health.blind_spot else []
            rows = [*_members(health, state), *blind_spot, *incidents]
            lines = [*_headline(health, is_coloured=colour), *rows]
            # Without the detail, whose durations change each second.
            causes = [one.cause for one in health.findings] if health.members else health.detail
            content = health.headline, health.writes, health.tolerance, causes, rows
            if is_terminal:
                now = time_text(state.now_ns, None)
                # The warning at the start is no longer on the screen.
                warning = f"Warning: {NOT_VERIFIED}\n" if monitor.config.skips_verify else ""
                output.write(f"{_CLEAR}{printable(monitor.config.name)}  {now}\n{warning}\n" + "\n".join(lines))
            elif content != shown:
                output.write("\n".join(lines) + "\n")
            shown = content

        return listener

    return await print_live(monitor, make_listener, None, out=unescaped(out), err=err)


def _headline(health: ClusterHealth, *, is_coloured: bool) -> tuple[str, ...]:
    headline = escaped_line(health.headline)
    return f"{_COLOURS[health.level]}{headline}{_RESET}" if is_coloured else headline, escaped_line(health.detail), ""


def _members(health: ClusterHealth, state: ClusterState) -> list[str]:
    """Return a line for each member, those that are lost first, and an empty line."""
    members = sorted(health.members.values(), key=lambda one: (not one.is_lost, one.id))
    width = max((len(printable(member.id)) for member in members), default=0)
    return [f"  {printable(member.id):{width}}  {_member_status(member, state)}" for member in members] + [""]


def _member_status(member: MemberHealth, state: ClusterState) -> str:
    label = printable(member.label[:1].lower() + member.label[1:])
    if member.is_lost:
        return f"✖ {label or member.reachability}"
    node = state.nodes.get(member.id)
    parts = [member.role.value]
    if node is not None and not node.is_stale and node.term is not None:
        parts.append(f"term {node.term}")
    # A small lag is only entries in flight, which are not worth a new line each second.
    if node is not None and (node.lag or 0) > IN_FLIGHT_LAG:
        parts.append(f"lag {node.lag}")
    if label:
        parts.append(label)
    return f"{'★' if member.role is Role.LEADER else ' '} {', '.join(parts)}"
