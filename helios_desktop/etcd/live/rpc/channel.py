"""One gRPC connection to an etcd member. It adds to grpclib a size limit, and the cause of its end."""

import asyncio
from typing import Final

from google.protobuf.message import Message
from grpclib.client import Channel, Handler, UnaryUnaryMethod
from grpclib.config import Configuration
from grpclib.exceptions import GRPCError, StreamTerminatedError
from grpclib.protocol import H2Protocol
from h2.config import H2Configuration

from helios_desktop.core.model.formatting import size_text
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.live.connector import Connector, PortConnection
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.proxy_detection import find_http_1_proxy

MAX_RESPONSE_BYTES: Final = 256 * 1024
"""This much can arrive from one call to the next. A status has 100 bytes, and a member list 100 per member."""
MAX_OVERHEAD_BYTES: Final = 8 * 1024
"""This limits headers and control frames, which are far slower to decode than data. A response has about 400."""
_FRAME_OVERHEAD_BYTES: Final = 64
"""This is counted for each frame, because an empty frame takes as long as this many bytes of headers."""
_MAX_LATE_CALLS: Final = 8
_FRAME_HEADER_BYTES: Final = 9
_DATA_FRAME: Final = 0
_SETTINGS_FRAME: Final = 4
_NOT_GRPC: Final = Failure(Cause.NOT_FOUND, "the server does not speak gRPC")
_INVALID: Final = Failure(Cause.SERVER_ERROR, "the response is not valid gRPC")


_TOO_LARGE: Final = Failure(Cause.SERVER_ERROR, f"the response has more than {size_text(MAX_RESPONSE_BYTES)}")
_FLOODED: Final = Failure(Cause.SERVER_ERROR, "the response has too many HTTP/2 frames or headers")


class _Frames:
    """Follows the HTTP/2 frames of a server, to limit them before they are decoded (RFC 9113 §4.1).

    Attributes:
        waiting: How many calls were made since the last response. A member that was frozen responds to all at once.
    """

    def __init__(self) -> None:
        self.waiting = 0
        self._has_begun = False
        self._received = 0
        self._overhead = 0
        self._header = b""
        self._unread = 0
        """How much of the last frame has not arrived yet."""

    def begin_call(self) -> None:
        self.waiting += 1
        self._received = 0
        self._overhead = 0

    def count(self, data: bytes) -> Failure | None:
        """Count what has arrived. Return why it must not be decoded; None if it can be."""
        self._received += len(data)
        if self._received > MAX_RESPONSE_BYTES:
            return _TOO_LARGE

        data = self._header + data
        offset = self._unread
        while offset + _FRAME_HEADER_BYTES <= len(data):
            length = int.from_bytes(data[offset : offset + 3])
            frame_type = data[offset + 3]
            if not self._has_begun and frame_type != _SETTINGS_FRAME:  # the first frame of every server (§3.4)
                return _NOT_GRPC
            self._has_begun = True
            self._overhead += _FRAME_OVERHEAD_BYTES + (0 if frame_type == _DATA_FRAME else length)
            if self._overhead > MAX_OVERHEAD_BYTES * min(max(1, self.waiting), _MAX_LATE_CALLS):
                return _FLOODED
            offset += _FRAME_HEADER_BYTES + length

        self._header = data[offset:]
        self._unread = max(0, offset - len(data))
        return None


class _Protocol(H2Protocol):
    """HTTP/2 with a server that may be hostile.

    Attributes:
        error: What the transport has reported at its end.
        failure: Why this side has ended the connection.
    """

    def __init__(self, config: Configuration, h2_config: H2Configuration) -> None:
        super().__init__(Handler(), config, h2_config)
        self.frames = _Frames()
        self.error: BaseException | None = None
        self.failure: Failure | None = None

        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]  # uvloop's transports are no subclasses
        super().connection_made(transport)

    def data_received(self, data: bytes) -> None:
        if self.is_lost:
            return
        if (failure := self.frames.count(data)) is not None:
            self.abort(failure)
            return
        try:
            super().data_received(data)
        except Exception:  # noqa: BLE001 - grpclib trusts the server, and raises anything
            self.abort(_INVALID)

    def connection_lost(self, exc: BaseException | None) -> None:
        self.error = exc
        super().connection_lost(exc)

    @property
    def is_lost(self) -> bool:
        return self._transport is None or self._transport.is_closing()

    def abort(self, failure: Failure | None = None) -> None:
        """End the connection at once. Closing it would wait for the server."""
        self.failure = self.failure or failure
        # WORKAROUND(Python 3.11.2): it fails to abort a TLS transport that was closed twice.
        # Remove the check of `is_closing` when all supported versions can do that.
        if self._transport is not None and not self._transport.is_closing():
            self._transport.abort()


class GrpcChannel(Channel):
    """A gRPC connection that is opened once, and is not opened again after it was lost. `close` it in any case."""

    # WORKAROUND(grpclib 0.4.9): it has no public way to use a stream that it has not opened itself, so this class
    # uses the private names of `Channel`. Remove them when there is such a way.

    _connector: Connector
    _stream: PortConnection

    def __init__(self, authority: str, *, is_encrypted: bool) -> None:
        """Prepare a connection. `authority` is the `host:port` by which a proxy can route the calls."""
        super().__init__()
        self._authority = authority
        self._scheme = "https" if is_encrypted else "http"
        self._h2 = _Protocol(self._config, self._h2_config)

    async def open(self, connector: Connector) -> None:
        """Connect. Raises `CallError`."""
        self._connector = connector
        self._stream = await connector.open_api(self._h2)

    async def _create_connection(self) -> H2Protocol:
        if self._h2.is_lost:
            raise StreamTerminatedError
        return self._h2

    @property
    def is_lost(self) -> bool:
        """Whether the channel has ended, or was never opened."""
        return self._h2.is_lost

    async def call(self, call: Call, request: Message, token: str) -> Message:
        """Return the response. Raises `GRPCError` if the member refuses the call, otherwise `CallError`."""
        if (token or call is Call.LOGIN) and not self._stream.may_carry_secrets:
            raise CallError(Failure(Cause.PLAIN_TEXT, self._authority))
        self._h2.frames.begin_call()
        method = UnaryUnaryMethod(self, call.value, call.request, call.response)
        try:
            response: Message = await method(request, metadata={"token": token} if token else {})
        except GRPCError:
            self._h2.frames.waiting = 0
            raise
        except Exception as error:  # noqa: BLE001 - grpclib trusts the server, and raises anything
            self._h2.abort(None if self.is_lost or isinstance(error, StreamTerminatedError) else _INVALID)
        else:
            self._h2.frames.waiting = 0
            return response
        raise CallError(await self.explain())

    async def explain(self) -> Failure:
        """Return why the connection was lost."""
        if self._h2.failure is _NOT_GRPC:
            return await find_http_1_proxy(self._connector, self._authority) or _NOT_GRPC
        return self._h2.failure or await self._stream.explain(self._h2.error)

    def close(self) -> None:
        """End the connection at once."""
        self._h2.abort()
        super().close()
