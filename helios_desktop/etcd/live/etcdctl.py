"""Build `etcdctl` command lines that use the same connection settings as the monitor."""

import re
import shlex
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.member_report import Capabilities
from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.net.address import Address
from helios_desktop.etcd.distributions import log_placeholders

_OPTIONS: Final = ("endpoints", "cacert", "cert", "key", "insecure-skip-tls-verify", "user")
_VALUE: Final = re.compile(r"[\w .:/@=+\[\]-]{1,500}")
_CLEAN_ENVIRONMENT: Final = 'env -i PATH="$PATH"'
"""Command prefix that clears the environment.

The user's ETCDCTL_ variables may refer to another cluster, and etcdctl rejects an option that is set by both a flag and
a variable.
"""


def etcdctl_options(
    address: Address, ca_file: str, cert_file: str, key_file: str, *, skips_verify: bool
) -> dict[str, str]:
    """Return the endpoint and TLS options for etcdctl. `key_file` is "" if the key is in `cert_file`."""
    scheme = "unix" if address.is_socket else "http"
    if not address.is_encrypted:
        return {"endpoints": f"{scheme}://{address.host_and_port}"}

    options = {
        "endpoints": f"{scheme}s://{address.host_and_port}",
        "cacert": ca_file,
        "cert": cert_file,
        "key": key_file or cert_file,
        "insecure-skip-tls-verify": "true" if skips_verify else "",
    }
    return {name: value for name, value in options.items() if value}


def with_user(access: ToolAccess, user: str) -> ToolAccess:
    """Add `user` to the options unless it is empty. etcdctl will prompt for the password."""
    return replace(access, options={**access.options, "user": user}) if user else access


def command_placeholders(capabilities: Capabilities, period: str) -> dict[str, str]:
    """Return shell-quoted values for the placeholders in suggested commands, such as `{etcdctl}` and `{log}`.

    The result has no `etcdctl` entry if an option fails validation, the endpoint is missing, or the server was recorded
    over SSH.

    Args:
        capabilities: Supplies the server's etcdctl options, which are untrusted.
        period: Shell-quoted journalctl options that select the time range for `{log}`.
    """
    access = capabilities.tool or ToolAccess()
    programs = log_placeholders(access.options.get("cacert", ""), period)
    if access.host:
        return programs  # recorded over SSH, so the endpoint would refer to a different server locally

    options = {name: access.options[name] for name in _OPTIONS if name in access.options}
    if "endpoints" in options and all(map(_VALUE.fullmatch, options.values())):
        command = shlex.join(["etcdctl", *(f"--{name}={value}" for name, value in options.items())])
        programs["etcdctl"] = f"{_CLEAN_ENVIRONMENT} {command}"
    return programs
