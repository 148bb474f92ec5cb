"""Cancelled streams and server-side stream resets."""

import asyncio
import socket
import ssl
import struct
import threading
from collections.abc import Iterator
from unittest.mock import Mock

import pytest
import trustme

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.streams import Receiver, open_stream
from tests.support.trust import server_tls
from tests.support.waiting import until

AUTHORITY = trustme.CA()


@pytest.fixture
def silent_server() -> Iterator[Address]:
    """A server that completes one TLS handshake, and then hangs."""
    context = server_tls(AUTHORITY)
    is_over = threading.Event()

    def serve() -> None:
        with listener.accept()[0]:
            is_over.wait()

    with context.wrap_socket(socket.create_server(("127.0.0.1", 0)), server_side=True) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield Address("https", *listener.getsockname())
        is_over.set()
        thread.join()


async def test_cancel_at_end_of_handshake_closes_stream(silent_server: Address) -> None:
    class Cancelling(Receiver):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            opening.cancel()

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    receiver = Cancelling()
    AUTHORITY.configure_trust(context)
    opening = asyncio.create_task(open_stream(silent_server, receiver, context, "127.0.0.1"))
    with pytest.raises(asyncio.CancelledError):
        await opening
    for _turn in range(5):
        await asyncio.sleep(0)
    assert receiver.is_lost


async def test_reset_by_the_server_is_no_internal_error(
    caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """After a reset, the Windows event loop shuts down the socket, which fails on Windows but not under Wine."""
    monkeypatch.setattr(socket.socket, "shutdown", Mock(side_effect=ConnectionResetError))
    receiver = Receiver()
    with socket.create_server(("127.0.0.1", 0)) as listener:
        transport = await open_stream(Address("http", *listener.getsockname()), receiver, None, "")
        transport.write_eof()  # this does so on all systems
        with listener.accept()[0] as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    await until(lambda: receiver.is_lost)
    assert caplog.messages == []
