"""Builds the commands of advice, for a POSIX shell.

Each value in them is checked when it is shown: the state can come from the checkpoint of a stranger's recording.
"""

import re
import shlex
from collections.abc import Mapping
from typing import Final

from helios_desktop.core.cluster.rules.rule import ON_HOST
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.sources.net.address import WILDCARD_HOSTS

_PLAIN_WORDS: Final = re.compile(r"[\w ./=,-]+")
PLAIN_HOST: Final = re.compile(r"[\w:][\w.:-]*", re.ASCII)


def host_of(state: ClusterState, node: str) -> str:
    """Return the host, without a port, of the member with the ID `node`; "" if it is unknown or a wildcard."""
    address = state.members[node].address if node in state.members else ""
    host = address.rpartition("://")[2].rpartition(":")[0].strip("[]")
    return "" if host in WILDCARD_HOSTS else host


def address_arguments(state: ClusterState, node: str) -> dict[str, str]:
    """Return the placeholder values for `fill`, from the address of `node` in the cluster's member list.

    Returns:
        "host", and if the port is known, "port" and "endpoint" (`host:port`). Empty if the host is unknown, or not safe
        for a shell.
    """
    host = host_of(state, node)
    if not PLAIN_HOST.fullmatch(host):
        return {}
    port = state.members[node].address.rpartition(":")[2]
    endpoint = f"'[{host}]:{port}'" if ":" in host else f"{host}:{port}"
    return {"host": host} | ({"port": port, "endpoint": endpoint} if port.isdecimal() else {})


def fill(template: str, arguments: Mapping[str, str]) -> str:
    """Return a `Step.command` with its placeholders filled in, and without `ON_HOST`; "" if a value is missing.

    Args:
        template: The command with placeholders such as `{host}`.
        arguments: The values by placeholder name. They are not quoted here, so they must be safe for a shell.
    """
    try:
        return template.removeprefix(ON_HOST).format_map(arguments)
    except KeyError:
        return ""


def on_host(command: str, state: ClusterState, node: str) -> str:
    """Return a shell command line that runs `command` on the machine of the member `node`, through ssh.

    The command is returned unchanged if it is empty, or if the host is unknown, local or not safe for a shell.
    """
    host = host_of(state, node)
    is_loopback = host in ("localhost", "::1") or host.startswith("127.")
    if not command or is_loopback or not PLAIN_HOST.fullmatch(host):
        return command
    if not _PLAIN_WORDS.fullmatch(command):
        # Double quotes are easier to read, but the shell expands these characters within them.
        command = f'"{command}"' if set(command).isdisjoint('"$`\\!') else shlex.quote(command)
    return f"ssh {shlex.quote(host)} {command}"
