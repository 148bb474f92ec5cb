"""Enforce a single app instance per user, data directory and display.

A second launch forwards its request to the running instance and exits.
"""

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
"""Time that a new process waits for the running instance to respond, before opening its own window."""

_log = logging.getLogger(__name__)


class OpenRequest(Struct, frozen=True):
    """A command-line request to open a cluster, recording or link. Never includes secrets.

    Attributes:
        source: The cluster or the demo to monitor, if any.
        demo: Options for the demo cluster.
        recording: A recording to show, if any.
        link: A link containing a cluster address, or "".
        reanalyzes: Whether to reanalyze the recording.
    """

    source: SourceOptions = SourceOptions()
    demo: DemoOptions = DemoOptions()
    recording: Path | None = None
    link: str = ""
    reanalyzes: bool = False
    activation_token: str = msgspec.field(default_factory=lambda: os.environ.get("XDG_ACTIVATION_TOKEN", ""))
    """The launcher's focus token, which Wayland requires in order to raise a window."""

    def encode(self) -> bytes:
        """Serialize the request as JSON.

        Paths are made absolute. The `password_file` and `token_file` options are omitted.
        """
        source = replace(self.source, password_file=None, token_file=None)
        return msgspec.json.encode(
            msgspec.structs.replace(self, source=source), enc_hook=lambda path: str(path.absolute())
        )

    @classmethod
    def decode(cls, content: bytes) -> OpenRequest:
        """Parse a request from JSON. Raises `msgspec.DecodeError` on invalid input."""
        return msgspec.json.decode(content, type=cls, dec_hook=lambda kind, value: kind(value))


class SingleInstance:
    """Local socket that forwards requests from later launches to the running instance.

    Call `forward` first. If it returns True, the running instance has accepted the request, and this process can exit.
    Otherwise call `serve` to receive requests from later launches, and `close` at shutdown.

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

        Blocks for up to 2 s while connecting. If no instance is running, this process starts listening on the socket
        itself and returns False. The caller should then call `serve`. An error while opening the socket is logged, not
        raised.
        """
        for _attempt in range(2):
            socket = QLocalSocket()
            socket.connectToServer(self._name)
            if socket.waitForConnected(RESPONSE_MS):
                return _send(socket, request)
            if socket.error() is QLocalSocket.LocalSocketError.ConnectionRefusedError:
                QLocalServer.removeServer(self._name)  # stale socket left by a killed process
            self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
            if self._server.listen(self._name):
                return False
            # Another process launched at the same time and won the race, so retry forwarding.
        _log.warning("cannot listen for requests from later launches: %s", self._server.errorString())
        return False

    def serve(self, accept: Callable[[OpenRequest], object]) -> None:
        """Pass each request that another process forwards to `accept`, including requests that are already queued.

        Call it once, after `forward` has returned False. Later requests arrive through Qt's event loop.
        """
        self._server.newConnection.connect(partial(self._accept_connections, accept))
        self._accept_connections(accept)

    def close(self) -> None:
        """Stop accepting requests, so that the next launch starts normally."""
        self._server.close()

    def _accept_connections(self, accept: Callable[[OpenRequest], object]) -> None:
        while self._server.hasPendingConnections():
            socket = self._server.nextPendingConnection()
            socket.disconnected.connect(partial(_receive, socket, accept))
            # Signal readiness first, so that a client that timed out and started normally never sends its request.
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
        return  # the client timed out
    try:
        request = OpenRequest.decode(content)
    except msgspec.DecodeError as error:
        _log.warning("invalid request from a second launch: %s", error)
    else:
        _log.info("handling a request from a second launch")
        accept(request)


def _socket_name(folder: Path) -> str:
    """Return the local socket path, or the pipe name on Windows.

    The socket is in the user's data directory, where other users cannot create files. The name depends on the hostname
    because home directories may be shared between machines.
    """
    displays = (os.environ.get(name, "") for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"))
    user = os.environ.get("USERNAME", "") if IS_WINDOWS else str(user_id())
    identity = "\0".join((user, platform.node(), str(folder.resolve()), *displays))
    digest = hashlib.sha256(identity.encode("utf-8", "surrogateescape")).hexdigest()[:12]
    return f"{PROGRAM}-{digest}" if IS_WINDOWS else str(folder / f"{digest}.socket")
