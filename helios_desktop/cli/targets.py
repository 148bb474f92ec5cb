"""Used by the window and the commands: starts the demo cluster, and finds the cluster on the command line."""

import sys
from pathlib import Path

from helios_desktop.cli.diagnostics import Machine, look_at_windows, versions
from helios_desktop.cli.options import Options
from helios_desktop.cli.prompt import prompt_at
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import resolve_target
from helios_desktop.core.config.saved_clusters import Profiles
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.system.crash_log import CrashLog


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
