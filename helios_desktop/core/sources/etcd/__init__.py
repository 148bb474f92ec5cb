"""etcd, over gRPC on its client port."""

from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Final

from helios_desktop.core.sources.check_results import CheckOptions, CheckStep, Steps
from helios_desktop.core.sources.etcd.access import local_access
from helios_desktop.core.sources.etcd.reader import READER
from helios_desktop.core.sources.etcd_distributions import DEFAULT_PORT
from helios_desktop.core.sources.etcd_logs import reader
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.source import FileContents, OnProgress, SessionOptions, Source, SourceSession


def _open_session(endpoint: Endpoint, options: SessionOptions) -> SourceSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.core.sources.etcd.session import EtcdSession  # noqa: PLC0415 - see above

    return EtcdSession(endpoint, options)


def _check_steps(endpoint: Endpoint, _options: CheckOptions) -> AbstractAsyncContextManager[Steps]:
    from helios_desktop.core.sources.etcd.ssh_check_steps import ssh_steps  # noqa: PLC0415 - see above

    return ssh_steps(endpoint) if endpoint.address.is_ssh else nullcontext(())


def _read_files(paths: Sequence[Path], on_progress: OnProgress) -> FileContents:
    from helios_desktop.core.sources.etcd_logs.contents import read_contents  # noqa: PLC0415 - few starts need it

    return read_contents(paths, on_progress)


async def _read_past(endpoints: Sequence[Endpoint], since_ns: int, on_progress: OnProgress) -> FileContents:
    from helios_desktop.core.sources.etcd.past import read_past  # noqa: PLC0415 - the same

    return await read_past(endpoints, since_ns, on_progress)


def _check_plan(address: Address) -> tuple[CheckStep, ...]:
    tls = (CheckStep.TLS, CheckStep.CLIENT_CERTIFICATE) if address.is_encrypted else ()
    connecting = (
        (CheckStep.SSH_LOGIN, CheckStep.SUDO, CheckStep.LAYOUT) if address.is_ssh else (CheckStep.ADDRESS, *tls)
    )
    return (*connecting, CheckStep.MEMBER_STATUS, CheckStep.MEMBERS, CheckStep.METRICS)


ETCD: Final = Source(
    "etcd",
    _open_session,
    DEFAULT_PORT,
    reader=READER,
    check_plan=_check_plan,
    check_steps=_check_steps,
    needs_login=False,
    local_access=local_access,
    compares_data=True,
    finds_members=True,
    read_past=_read_past,
)
ETCD_LOGS: Final = replace(ETCD, name=reader.NAME, reader=reader.READER, read_files=_read_files)
