"""The options with which `etcdctl` reaches a member as the monitor does, so that the commands of advice work. Pure."""

import re
import shlex
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from helios_desktop.core.model.observation import ToolAccess
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.etcd.distributions import DEFAULT_PORT

_OPTIONS: Final = ("endpoints", "cacert", "cert", "key", "insecure-skip-tls-verify", "user")
_DEFAULT_ENDPOINT: Final = f"http://127.0.0.1:{DEFAULT_PORT}"
_MAX_LENGTH: Final = 500
_SSH_SETTINGS: Final = ("User", "Port", "HostName", "HostKeyAlias", "ProxyJump")
_SSH_VALUE: Final = re.compile(r"[\w:\[][\w.:@,/\[\]-]{0,500}", re.ASCII)


def etcdctl_options(
    address: Address | None, ca_file: str, cert_file: str, key_file: str, *, skips_verify: bool
) -> dict[str, str]:
    """Return the options that differ from etcdctl's defaults. `key_file` is "" if the key is in `cert_file`."""
    options = {"cacert": ca_file, "cert": cert_file, "key": key_file or cert_file}
    options["insecure-skip-tls-verify"] = "true" * skips_verify
    if address is not None:
        url = f"{'unix' if address.is_socket else 'http'}{'s' * address.is_encrypted}://{address.host_and_port}"
        options = (options if address.is_encrypted else {}) | {"endpoints": "" if url == _DEFAULT_ENDPOINT else url}
    return {name: value for name, value in options.items() if value}


def with_login(access: ToolAccess, user: str, variables: Collection[str]) -> ToolAccess:
    """Return the access for a user, "" for none, whose password etcdctl will ask for.

    variables: those of this machine's environment. etcdctl refuses an option that is also set there
    """
    options = {
        name: value
        for name, value in {**access.options, "user": user}.items()
        if value and (access.runs_on_host or f"ETCDCTL_{name.upper().replace('-', '_')}" not in variables)
    }
    return replace(access, options=options)


def ssh_arguments(access: ToolAccess) -> tuple[str, ...]:
    """Return the arguments of ssh for the machine; none if there is none, or if a recording has planted others."""
    settings = {name: access.ssh_settings[name] for name in _SSH_SETTINGS if name in access.ssh_settings}
    if not all(map(_SSH_VALUE.fullmatch, (access.host, *settings.values()))):
        return ()
    return (*(f"-o{name}={value}" for name, value in settings.items()), access.host)


def etcdctl_command(access: ToolAccess) -> str:
    """Return the start of a command, quoted for a POSIX shell. A recording can contain any options."""
    values = {name: access.options.get(name, "") for name in _OPTIONS}
    options = [f"--{name}={one}" for name, one in values.items() if one.isprintable() and 0 < len(one) <= _MAX_LENGTH]
    return shlex.join([*["sudo"] * access.needs_sudo, "etcdctl", *options])
