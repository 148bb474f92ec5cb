"""Headless self-test of the GUI event loop, used by the `doctor` command.

qasync overrides private methods of asyncio, so a new Python version can break socket I/O while everything else still
works.
"""

import asyncio
import socket
from contextlib import ExitStack, closing
from typing import Any, Final

from PySide6.QtCore import QCoreApplication

from helios_desktop.qt.loop import new_loop

_TIMEOUT_S: Final = 10.0


def check_loop() -> None:
    """Check that sockets work on the Qt event loop by sending a line of text over a loopback connection.

    Do not call this while another event loop is running in the same thread.

    Raises:
        OSError: Loopback connections are not allowed, or the line did not arrive in time.
        Exception: Any error raised by a broken loop or its callbacks.
    """
    with ExitStack() as stack:
        app = QCoreApplication.instance()
        if app is None:
            app = QCoreApplication([])  # unlike a QApplication, it needs no display
            stack.callback(app.shutdown)

        with asyncio.Runner(loop_factory=lambda: new_loop(app)) as runner:
            runner.run(_receive_line())


async def _receive_line() -> None:
    loop = asyncio.get_running_loop()
    reader = asyncio.StreamReader()

    def fail_reader(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        reader.set_exception(context.get("exception") or RuntimeError(context["message"]))

    loop.set_exception_handler(fail_reader)

    async with asyncio.timeout(_TIMEOUT_S):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.setblocking(False)
            host, port = listener.getsockname()
            client, _protocol = await loop.create_connection(lambda: asyncio.StreamReaderProtocol(reader), host, port)
            server, _address = await loop.sock_accept(listener)

        with closing(client), server:
            await loop.sock_sendall(server, b"hello\n")
            await reader.readline()
