"""One desktop app per user, data folder and display: a second start passes its request to the first one and exits."""

import hashlib
import logging
import os
import platform
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct
from PySide6.QtNetwork import QLocalServer, QLocalSocket

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.core.system.version import PROGRAM
from helios_desktop.demo.demo_cluster import DemoOptions
from helios_system.compat import IS_WINDOWS
from helios_system.root_safety import user_id

RESPONSE_MS: Final = 2_000
"""If the first instance does not respond within this time, the second one starts normally."""

_log = logging.getLogger(__name__)


class OpenRequest(Struct, frozen=True):
    """What the command line asks the app to open. It has no secrets.

    Attributes:
        source: The cluster or the demo to monitor, if any.
        demo: The options of the demo.
        recording: A recording to show, if any.
        link: A link with the address of a cluster; "" for none.
        reanalyzes: Analyze the messages of the recording again.
    """

    source: SourceOptions = SourceOptions()
    demo: DemoOptions = DemoOptions()
    recording: Path | None = None
    link: str = ""
    reanalyzes: bool = False
    activation_token: str = msgspec.field(default_factory=lambda: os.environ.get("XDG_ACTIVATION_TOKEN", ""))
    """The launcher's permission to take the focus, without which Wayland raises no window."""

    def encode(self) -> bytes:
        """Return the request as JSON for another process: with absolute paths, and without the files of secrets."""
        source = replace(self.source, password_file=None, token_file=None)
        return msgspec.json.encode(
            msgspec.structs.replace(self, source=source), enc_hook=lambda path: str(path.absolute())
        )

    @classmethod
    def decode(cls, content: bytes) -> "OpenRequest":
        """Return the request from its JSON. Raises `msgspec.DecodeError`."""
        return msgspec.json.decode(content, type=cls, dec_hook=lambda kind, value: kind(value))


class SingleInstance:
    """Lets a second start of the app pass its request to the instance that already uses the same data folder.

    Call `forward` first. If it returns True, the running instance has taken the request, and this process can exit.
    Otherwise call `serve` to receive the requests of later starts, and `close` at shutdown.

    Args:
        folder: The data folder, which determines the name of the local socket.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._name = _socket_name(folder)
        self._server = QLocalServer()
        self._server.setSocketOptions(QLocalServer.SocketOption.UserAccessOption)

    def forward(self, request: OpenRequest) -> bool:
        """Send `request` to the running instance of the app, and return whether that instance accepted it.

        The call blocks, and waits up to 2 s for a connection. If no instance runs, this process starts to listen, and
        returns False; then call `serve`. A failure to listen is only logged.
        """
        for _attempt in range(2):
            socket = QLocalSocket()
            socket.connectToServer(self._name)
            if socket.waitForConnected(RESPONSE_MS):
                return _send(socket, request)
            if socket.error() is QLocalSocket.LocalSocketError.ConnectionRefusedError:
                QLocalServer.removeServer(self._name)  # its process was killed
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            if self._server.listen(self._name):
                return False
            # Two programs that start at the same time: the other one was faster, so ask it.
        _log.warning("cannot listen for further starts: %s", self._server.errorString())
        return False

    def serve(self, accept: Callable[[OpenRequest], object]) -> None:
        """Pass each request that another process forwards to `accept`, including requests that are already queued.

        Call it once, after `forward` has returned False. Later requests arrive through Qt's event loop.
        """
        self._server.newConnection.connect(partial(self._accept_connections, accept))
        self._accept_connections(accept)

    def close(self) -> None:
        """Accept no more requests, so that the next start is a normal one."""
        self._server.close()

    def _accept_connections(self, accept: Callable[[OpenRequest], object]) -> None:
        while self._server.hasPendingConnections():
            socket = self._server.nextPendingConnection()
            socket.disconnected.connect(partial(_receive, socket, accept))
            # The other process sends its request only now: after a timeout it has opened it itself.
            socket.write(b"\n")


def _send(socket: QLocalSocket, request: OpenRequest) -> bool:
    if not socket.waitForReadyRead(RESPONSE_MS):
        return False
    socket.write(request.encode())
    socket.disconnectFromServer()
    # This also waits until everything is written.
    return socket.state() is QLocalSocket.LocalSocketState.UnconnectedState or socket.waitForDisconnected(RESPONSE_MS)


def _receive(socket: QLocalSocket, accept: Callable[[OpenRequest], object]) -> None:
    content = bytes(socket.readAll().data())
    socket.deleteLater()
    if not content:
        return  # the other process did not wait
    try:
        request = OpenRequest.decode(content)
    except msgspec.DecodeError as error:
        _log.warning("invalid request of another start: %s", error)
    else:
        _log.info("opening what another start asked for")
        accept(request)


def _socket_name(folder: Path) -> str:
    """Return a socket in the user's data folder, where no other user can create one; on Windows, a pipe.

    The host is part of the name because home folders can be shared between machines.
    """
    displays = (os.environ.get(name, "") for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"))
    user = os.environ.get("USERNAME", "") if IS_WINDOWS else str(user_id())
    identity = "\0".join((user, platform.node(), str(folder.resolve()), *displays))
    digest = hashlib.sha256(identity.encode("utf-8", "surrogateescape")).hexdigest()[:12]
    return f"{PROGRAM}-{digest}" if IS_WINDOWS else str(folder / f"{digest}.socket")
