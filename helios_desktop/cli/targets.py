"""Used by the window and the commands: starts the demo cluster, and finds the cluster on the command line."""

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING

from helios_desktop.cli.diagnostics import Machine, look_at_windows, versions
from helios_desktop.cli.options import DemoOptions, Options
from helios_desktop.cli.source import prompt_at, resolve_target
from helios_desktop.core.config.cluster_config import ClusterConfig, DemoAccess
from helios_desktop.core.config.saved_clusters import Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.sources.address import parse_address
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.core.system.crash_log import CrashLog

if TYPE_CHECKING:
    from helios_gateway.gateway import Embedded


@dataclass(frozen=True)
class DemoCluster:
    """A running demo cluster. With `access`, the window injects faults."""

    gateway: "Embedded"
    access: DemoAccess

    def target(self) -> ClusterConfig:
        """Return the connection settings for the current members of the cluster."""
        return ClusterConfig(
            "Demo",
            (parse_address(self.gateway.url),),
            Credentials(self.gateway.username, self.gateway.password),
            environment="DEMO",
            follows_members=True,
            first_members=self.gateway.members(),
        )


@asynccontextmanager
async def demo_cluster(options: DemoOptions) -> AsyncIterator[DemoCluster]:
    """Serve a simulated cluster on a free loopback port, in this event loop. Raises OSError if that is impossible."""
    # The gateway takes a quarter of a second to load, so the window is painted first.
    from helios_gateway.gateway import embedded_gateway  # noqa: PLC0415 - see above

    async with embedded_gateway(
        nodes=options.nodes, seed=options.seed, is_calm=options.is_calm, speed=options.speed
    ) as gateway:
        yield DemoCluster(gateway, DemoAccess(gateway.url, gateway.username, gateway.password))


def why_no_demo(error: OSError) -> str:
    """Return the sentence for an error of `demo_cluster`."""
    return f"The demo cluster cannot start: {error.strerror or error}."


async def named_target(
    options: Options, profiles: Profiles, secrets: Secrets, *, allows_anonymous: bool = False
) -> ClusterConfig:
    """Return the cluster on the command line. A missing password is asked for at the terminal.

    allows_anonymous: no credentials are needed without a username

    Raises `CommandError`.
    """
    return await resolve_target(
        options.source,
        profiles=profiles,
        secrets=secrets,
        environment=options.environment,
        prompt=prompt_at(sys.stdin, sys.stderr),
        allows_anonymous=allows_anonymous,
    )


def this_machine(
    secrets: Secrets, settings: SettingsFile, profiles: Profiles, journals: Path, faults: CrashLog
) -> Machine:
    """Return what `doctor` and bug reports check: this machine, and these files of the user."""
    return Machine(versions, look_at_windows, secrets, settings, profiles, journals, faults)
