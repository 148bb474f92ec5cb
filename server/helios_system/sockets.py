"""TCP socket helpers that behave consistently across platforms, including when the peer resets the connection."""

import asyncio
import errno
import socket
from contextlib import suppress
from typing import Any, Final

from helios_system.compat import IS_WINDOWS

_ACCEPT_POLL_S: Final = 0.025
_CLIENT_IS_GONE: Final = frozenset({errno.ECONNABORTED, errno.ECONNRESET, errno.ENOTCONN})
"""Error numbers with which `accept` fails if the client has already disconnected.

They occur on macOS, Windows and Wine. Linux returns the dead connection instead of failing.
"""


# WORKAROUND(Python 3.15): on Windows, asyncio shuts a socket down before closing it. That fails after a reset, so it
# logs a traceback and leaves the socket open. Remove this class when asyncio ignores that error.
class _Socket(socket.socket):
    def shutdown(self, how: int, /) -> None:
        """Shut down the connection, ignoring errors if it is already closed."""
        with suppress(OSError):
            super().shutdown(how)


def client_socket(address_info: tuple[int, int, int, str, Any]) -> socket.socket:
    """Create a socket for a `getaddrinfo` result. Intended as aiohttp's `socket_factory`."""
    family, kind, protocol, _name, _address = address_info
    return _Socket(family, kind, protocol)


# WORKAROUND(Python 3.15): on Windows, if a client resets its connection before it is accepted, `create_server` closes
# the port, and `sock_accept` logs a traceback.
# Replace this function with `sock_accept` when https://github.com/python/cpython/issues/93821 is fixed.
async def accept(listener: socket.socket) -> tuple[socket.socket, str]:
    """Accept a connection on a non-blocking listener. Does not yield to the event loop if one is already pending.

    Returns:
        The non-blocking connection, and the client's IP address.

    Raises:
        OSError: The system cannot accept connections, for example because too many files are open.
    """
    while True:
        try:
            accepted, (host, *_port) = listener.accept()
        except BlockingIOError:
            await _wait_for_client(listener)
        except OSError as error:
            if error.errno not in _CLIENT_IS_GONE:
                raise
            await asyncio.sleep(0)  # a flood of resets must not starve other tasks
        else:
            connection = _Socket(accepted.family, accepted.type, accepted.proto, accepted.detach())
            connection.setblocking(False)
            return connection, host


async def _wait_for_client(listener: socket.socket) -> None:
    if IS_WINDOWS:
        # The proactor loop has no `add_reader`. A selector loop does, but it cannot run subprocesses and is limited to
        # 512 sockets.
        await asyncio.sleep(_ACCEPT_POLL_S)
        return

    loop = asyncio.get_running_loop()
    has_client = asyncio.Event()
    loop.add_reader(listener.fileno(), has_client.set)
    try:
        await has_client.wait()
    finally:
        loop.remove_reader(listener.fileno())
