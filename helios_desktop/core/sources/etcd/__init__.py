"""etcd, over gRPC on its client port."""

from typing import Final

from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.etcd.access import local_access
from helios_desktop.core.sources.etcd.distributions import DEFAULT_PORT
from helios_desktop.core.sources.etcd.reader import READER
from helios_desktop.core.sources.source import Endpoint, SessionOptions, Source, SourceSession


def _open_session(endpoint: Endpoint, options: SessionOptions) -> SourceSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.core.sources.etcd.session import EtcdSession  # noqa: PLC0415 - see above

    return EtcdSession(endpoint, options)


def _check_plan(address: Address) -> tuple[CheckStep, ...]:
    tls = (CheckStep.TLS, CheckStep.CLIENT_CERTIFICATE) if address.is_encrypted else ()
    connecting = () if address.is_ssh else (CheckStep.ADDRESS, *tls)
    return (*connecting, CheckStep.MEMBER_STATUS, CheckStep.MEMBERS, CheckStep.METRICS)


ETCD: Final = Source(
    "etcd",
    _open_session,
    DEFAULT_PORT,
    reader=READER,
    check_plan=_check_plan,
    needs_login=False,
    local_access=local_access,
    compares_data=True,
    finds_members=True,
)
