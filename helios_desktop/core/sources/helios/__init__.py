"""Helios gateways, over WebSocket and REST. `protocol/` reads their messages."""

from typing import Any, Final

from helios_desktop.core.sources.source import Source, SourceSession


def _open_session(*arguments: Any, on_members: object, **options: Any) -> SourceSession:
    # aiohttp takes 0.2 s to import, so it is imported after the window has been painted.
    from helios_desktop.core.sources.helios.session import Session as HeliosSession  # noqa: PLC0415 - see above

    return HeliosSession(*arguments, **options)


HELIOS: Final = Source("", _open_session)
