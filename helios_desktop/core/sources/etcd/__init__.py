"""etcd, over the JSON gateway on its client port."""

from typing import Any, Final

from helios_desktop.core.sources.etcd.access import local_access
from helios_desktop.core.sources.etcd.reader import READERS
from helios_desktop.core.sources.source import Source, SourceSession


def _open_session(*arguments: Any, **options: Any) -> SourceSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.core.sources.etcd.session import EtcdSession  # noqa: PLC0415 - see above

    return EtcdSession(*arguments, **options)


ETCD: Final = Source(
    "etcd", _open_session, 2379, READERS, needs_login=False, local_access=local_access, compares_data=True
)
