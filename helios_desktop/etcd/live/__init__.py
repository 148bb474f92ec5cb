"""etcd, over gRPC on its client port."""

from contextlib import AbstractAsyncContextManager
from typing import Final

from helios_desktop.core.sources.check_results import CheckStep, Steps
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.source import (
    ComparingSession,
    MemberSource,
    SessionOptions,
    Wording,
)
from helios_desktop.etcd.addresses import NAME, PORTS, etcd_endpoints, find_proxy, parse_own_address
from helios_desktop.etcd.distributions import DEFAULT_PORT
from helios_desktop.etcd.live.access import local_access
from helios_desktop.etcd.live.reader import READER
from helios_desktop.etcd.ssh.version import check_ssh


def _open_session(endpoint: Endpoint, options: SessionOptions) -> ComparingSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.etcd.live.session import EtcdSession  # noqa: PLC0415 - see above

    return EtcdSession(endpoint, options)


def _ssh_check_steps(endpoint: Endpoint) -> AbstractAsyncContextManager[Steps]:
    from helios_desktop.etcd.live.ssh_check_steps import ssh_steps  # noqa: PLC0415 - see above

    return ssh_steps(endpoint)


def _keep_logins(endpoint: Endpoint) -> AbstractAsyncContextManager[None]:
    from helios_desktop.etcd.ssh.machine import SshMachines  # noqa: PLC0415 - few starts need it

    return SshMachines.keep(endpoint)


def _check_plan(address: Address) -> tuple[CheckStep, ...]:
    tls = (CheckStep.TLS, CheckStep.CLIENT_CERTIFICATE) if address.is_encrypted else ()
    connecting = (
        (CheckStep.SSH_LOGIN, CheckStep.SUDO, CheckStep.LAYOUT) if address.is_ssh else (CheckStep.ADDRESS, *tls)
    )
    return (*connecting, CheckStep.MEMBER_STATUS, CheckStep.MEMBERS, CheckStep.METRICS)


MEMBERS: Final = MemberSource(
    name=NAME,
    reader=READER,
    wording=Wording(address="Client URL"),
    open_session=_open_session,
    check_plan=_check_plan,
    accepts_tokens=False,
    max_bytes_per_minute=2_000_000,  # a member in an incident adds a tenth of that
    default_port=DEFAULT_PORT,
    schemes=("ssh", NAME, "unix"),
    ports=PORTS,
    parse_address=parse_own_address,
    qualify=etcd_endpoints,
    find_proxy=find_proxy,
    ssh_check_steps=_ssh_check_steps,
    keep_logins=_keep_logins,
    check_ssh=check_ssh,
    local_access=local_access,
)
