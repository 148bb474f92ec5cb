"""The options with which `etcdctl` reaches a member as the monitor does, so that the commands of advice work. Pure."""

import re
import shlex
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.member_report import Capabilities
from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.net.address import Address
from helios_desktop.etcd.distributions import programs_of

_OPTIONS: Final = ("endpoints", "cacert", "cert", "key", "insecure-skip-tls-verify", "user")
_VALUE: Final = re.compile(r"[\w .:/@=+\[\]-]{1,500}")
_OWN_ENVIRONMENT: Final = 'env -i PATH="$PATH"'
"""The user's ETCDCTL_ variables can be those of another cluster, and etcdctl refuses an option that is set there."""


def etcdctl_options(
    address: Address, ca_file: str, cert_file: str, key_file: str, *, skips_verify: bool
) -> dict[str, str]:
    """Return the endpoint and the options for TLS. `key_file` is "" if the key is in `cert_file`."""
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
    """Return the access for a user, "" for none, whose password etcdctl will ask for."""
    return replace(access, options={**access.options, "user": user}) if user else access


def advice_programs(capabilities: Capabilities, period: str) -> dict[str, str]:
    """Return the placeholders for the commands of advice, quoted for a POSIX shell. `capabilities` can be hostile.

    There is no `etcdctl` without an endpoint, or if an option has an unusual value.
    """
    access = capabilities.tool or ToolAccess()
    programs = programs_of(access.options.get("cacert", ""), period)
    if access.host:
        return programs  # recorded over SSH: on this machine, the endpoint would be another server

    options = {name: access.options[name] for name in _OPTIONS if name in access.options}
    if "endpoints" in options and all(map(_VALUE.fullmatch, options.values())):
        command = shlex.join(["etcdctl", *(f"--{name}={value}" for name, value in options.items())])
        programs["etcdctl"] = f"{_OWN_ENVIRONMENT} {command}"
    return programs
