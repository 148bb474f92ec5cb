"""etcd, over gRPC on its client port."""

from typing import Final

from helios_desktop.core.sources.etcd.access import local_access
from helios_desktop.core.sources.etcd.distributions import DEFAULT_PORT
from helios_desktop.core.sources.etcd.reader import READER
from helios_desktop.core.sources.source import Endpoint, SessionOptions, Source, SourceSession


def _open_session(endpoint: Endpoint, options: SessionOptions) -> SourceSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.core.sources.etcd.session import EtcdSession  # noqa: PLC0415 - see above

    return EtcdSession(endpoint, options)


ETCD: Final = Source(
    "etcd",
    _open_session,
    DEFAULT_PORT,
    reader=READER,
    needs_login=False,
    local_access=local_access,
    compares_data=True,
)
