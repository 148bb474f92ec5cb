"""Helios gateways, over WebSocket and REST.

aiohttp takes 0.2 s to import, so whatever connects is imported when it is needed: after the window has been painted.
"""

from contextlib import AbstractAsyncContextManager
from typing import Final

from helios_desktop.core.sources.check_results import CheckOptions, CheckStep, Steps
from helios_desktop.core.sources.helios.reader import READER
from helios_desktop.core.sources.helios.rest import LOGIN_PATHS, SOCKET_PATH, RestCall
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.source import Download, SessionOptions, Source, SourceSession

CHECK_PLAN: Final = (
    CheckStep.ADDRESS,
    CheckStep.TLS,
    CheckStep.HTTP,
    CheckStep.LOGIN,
    CheckStep.CREDENTIALS,
    CheckStep.ADMIN,
    CheckStep.SOCKET,
    CheckStep.STATUS,
    CheckStep.DIALECT,
    CheckStep.CLOCK,
    CheckStep.KINDS,
    CheckStep.LIMIT,
)


def _open_session(endpoint: Endpoint, options: SessionOptions) -> SourceSession:
    from helios_desktop.core.sources.helios.session import HeliosSession  # noqa: PLC0415 - see above

    return HeliosSession(endpoint, options)


def _check_steps(endpoint: Endpoint, options: CheckOptions) -> AbstractAsyncContextManager[Steps]:
    from helios_desktop.core.sources.helios.gateway_check_steps import prepare_steps  # noqa: PLC0415 - see above

    return prepare_steps(endpoint, options)


def _open_download(endpoint: Endpoint) -> AbstractAsyncContextManager[Download]:
    from helios_desktop.core.sources.helios.client import open_download  # noqa: PLC0415 - see above

    return open_download(endpoint)


HELIOS: Final = Source(
    "",
    _open_session,
    reader=READER,
    api_paths=(SOCKET_PATH, *LOGIN_PATHS, *RestCall),
    check_plan=lambda _address: CHECK_PLAN,
    check_steps=_check_steps,
    open_download=_open_download,
    max_bytes_per_minute=500_000_000,  # 5 000 messages per second are less than half of that
)
