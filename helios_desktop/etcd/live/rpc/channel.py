"""gRPC channel to an etcd member.

Extends grpclib's channel to limit response sizes and to diagnose lost connections.
"""

import asyncio
from typing import Final

from google.protobuf.message import Message
from grpclib.client import Channel, Handler, UnaryUnaryMethod
from grpclib.config import Configuration
from grpclib.exceptions import GRPCError, StreamTerminatedError
from grpclib.protocol import H2Protocol
from h2.config import H2Configuration

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.text.formatting import size_text
from helios_desktop.etcd.live.connector import Connector, PortConnection
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.proxy_detection import find_http_1_proxy

MAX_RESPONSE_BYTES: Final = 256 * 1024
"""Maximum number of bytes that the server may send from the start of one call to the start of the next.

For comparison, a status response is about 100 bytes, and a member list is about 100 bytes per member.
"""
MAX_OVERHEAD_BYTES: Final = 8 * 1024
"""Maximum bytes of HTTP/2 headers and control frames per call. A normal response uses about 400.

They have their own limit because they take far longer to decode than data frames.
"""
_FRAME_OVERHEAD_BYTES: Final = 64
"""Fixed cost of each frame, counted against `MAX_OVERHEAD_BYTES`.

Even an empty frame takes as long to decode as 64 bytes of headers.
"""
_MAX_LATE_CALLS: Final = 8
_FRAME_HEADER_BYTES: Final = 9
_DATA_FRAME: Final = 0
_SETTINGS_FRAME: Final = 4
_NOT_GRPC: Final = Failure(Cause.NOT_FOUND, "the server does not speak gRPC")
_INVALID: Final = Failure(Cause.SERVER_ERROR, "the response is not valid gRPC")


_TOO_LARGE: Final = Failure(Cause.SERVER_ERROR, f"the response has more than {size_text(MAX_RESPONSE_BYTES)}")
_FLOODED: Final = Failure(Cause.SERVER_ERROR, "the response has too many HTTP/2 frames or headers")


class _FrameLimiter:
    """Limiter that checks incoming HTTP/2 frames before they are decoded (RFC 9113 §4.1).

    Attributes:
        waiting: The number of calls made since the last response. The overhead limit grows with this number, because a
            frozen member answers all pending calls at once when it resumes.
    """

    def __init__(self) -> None:
        self.waiting = 0
        self._has_begun = False
        self._received = 0
        self._overhead = 0
        self._header = b""
        self._unread = 0
        """Number of bytes of the current frame that have not arrived yet."""

    def begin_call(self) -> None:
        self.waiting += 1
        self._received = 0
        self._overhead = 0

    def count(self, data: bytes) -> Failure | None:
        """Count `data` against the size limits, and return a `Failure` to reject it or None to accept it."""
        self._received += len(data)
        if self._received > MAX_RESPONSE_BYTES:
            return _TOO_LARGE

        data = self._header + data
        offset = self._unread
        while offset + _FRAME_HEADER_BYTES <= len(data):
            length = int.from_bytes(data[offset : offset + 3])
            frame_type = data[offset + 3]
            if not self._has_begun and frame_type != _SETTINGS_FRAME:  # a server must send SETTINGS first (§3.4)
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
    """HTTP/2 protocol hardened against untrusted servers.

    Attributes:
        error: The exception that the transport reported when the connection was lost.
        failure: The reason the client aborted the connection.
    """

    def __init__(self, config: Configuration, h2_config: H2Configuration) -> None:
        super().__init__(Handler(), config, h2_config)
        self.frames = _FrameLimiter()
        self.error: BaseException | None = None
        self.failure: Failure | None = None

        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]  # uvloop's transports are not subclasses
        super().connection_made(transport)

    def data_received(self, data: bytes) -> None:
        if self.is_lost:
            return
        if (failure := self.frames.count(data)) is not None:
            self.abort(failure)
            return
        try:
            super().data_received(data)
        except Exception:  # noqa: BLE001 - grpclib trusts the server and may raise anything
            self.abort(_INVALID)

    def connection_lost(self, exc: BaseException | None) -> None:
        self.error = exc
        super().connection_lost(exc)

    @property
    def is_lost(self) -> bool:
        return self._transport is None or self._transport.is_closing()

    def abort(self, failure: Failure | None = None) -> None:
        """Abort the connection immediately. A graceful close would wait for the server."""
        self.failure = self.failure or failure
        # WORKAROUND(Python 3.14.0): aborting a transport that is already closed can fail.
        # Remove the `is_closing` check when Python 3.15 is required.
        # https://github.com/python/cpython/issues/156512
        if self._transport is not None and not self._transport.is_closing():
            self._transport.abort()


class GrpcChannel(Channel):
    """A gRPC channel that connects once and never reconnects. Always call `close`, even after a failure."""

    # WORKAROUND(grpclib 0.4.9): there is no public API for using an externally opened stream, so this class relies on
    # private members of `Channel`. Remove them when such an API exists.
    # https://github.com/vmagamedov/grpclib/pull/214

    _connector: Connector
    _stream: PortConnection

    def __init__(self, authority: str, *, is_encrypted: bool) -> None:
        """Initialize the channel. `authority` is the `host:port` that proxies use to route calls."""
        super().__init__()
        self._authority = authority
        self._scheme = "https" if is_encrypted else "http"
        self._h2 = _Protocol(self._config, self._h2_config)

    async def open(self, connector: Connector) -> None:
        """Connect to the member. Raises `CallError` on failure."""
        self._connector = connector
        self._stream = await connector.open_api(self._h2)

    async def _create_connection(self) -> H2Protocol:
        if self._h2.is_lost:
            raise StreamTerminatedError
        return self._h2

    @property
    def is_lost(self) -> bool:
        """Whether the channel is closed or was never opened."""
        return self._h2.is_lost

    async def call(self, call: Call, request: Message, token: str, *, needs_leader: bool = False) -> Message:
        """Make a unary call. Raises `GRPCError` if the member rejects it, or `CallError` on any other failure.

        With `needs_leader`, a leaderless member rejects the call immediately, before it checks the token.
        """
        if (token or call is Call.LOGIN) and not self._stream.may_carry_secrets:
            raise CallError(Failure(Cause.PLAIN_TEXT, self._authority))
        metadata = {"token": token} if token else {}
        if needs_leader:
            metadata["hasleader"] = "true"

        self._h2.frames.begin_call()
        method = UnaryUnaryMethod(self, call.value, call.request, call.response)
        try:
            response: Message = await method(request, metadata=metadata)
        except GRPCError:
            self._h2.frames.waiting = 0
            raise
        except Exception as error:  # noqa: BLE001 - grpclib trusts the server and may raise anything
            self._h2.abort(None if self.is_lost or isinstance(error, StreamTerminatedError) else _INVALID)
        else:
            self._h2.frames.waiting = 0
            return response
        raise CallError(await self.explain())

    async def explain(self) -> Failure:
        """Diagnose why the connection was lost."""
        if self._h2.failure is _NOT_GRPC:
            return await find_http_1_proxy(self._connector, self._authority) or _NOT_GRPC
        return self._h2.failure or await self._stream.explain(self._h2.error)

    def close(self) -> None:
        """Close the connection immediately."""
        self._h2.abort()
        super().close()
