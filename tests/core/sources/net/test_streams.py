"""A stream that nobody waits for any more."""

import asyncio
import socket
import ssl
import threading
from collections.abc import Iterator

import pytest
import trustme

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.streams import Receiver, open_stream
from tests.support.trust import server_tls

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


async def test_stream_that_is_cancelled_as_its_handshake_ends_is_closed_at_once(silent_server: Address) -> None:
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
