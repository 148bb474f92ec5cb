"""One gRPC connection to an etcd member, over a route. It adds to grpclib a size limit, and the cause of its end."""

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
from helios_desktop.core.sources.etcd.calls import Call
from helios_desktop.core.sources.etcd.route import Route, Stream
from helios_desktop.core.sources.failures import CallError, Failure

MAX_RESPONSE_BYTES: Final = 256 * 1024
"""All that may arrive from one call to the next. A status has 100 bytes, and a member list 100 per member."""
_SETTINGS_FRAME: Final = b"\x04"
_NOT_GRPC: Final = Failure(Cause.NOT_FOUND, "the server does not speak gRPC")
_INVALID: Final = Failure(Cause.SERVER_ERROR, "the response is not valid gRPC")


class _Protocol(H2Protocol):
    """HTTP/2 with a server that may be hostile.

    received: how many bytes have arrived since the last call began
    error:    what the transport has reported at its end
    failure:  why this side has ended the connection
    """

    def __init__(self, config: Configuration, h2_config: H2Configuration) -> None:
        super().__init__(Handler(), config, h2_config)
        self.received = 0
        self.error: BaseException | None = None
        self.failure: Failure | None = None
        self._beginning = b""
        self._transport: asyncio.Transport | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = transport  # type: ignore[assignment]  # uvloop's transports are no subclasses
        super().connection_made(transport)

    def data_received(self, data: bytes) -> None:
        self.received += len(data)
        self._beginning += data[: 4 - len(self._beginning)]
        if self._beginning[3:] not in (b"", _SETTINGS_FRAME):  # the first frame of every server (RFC 9113 §3.4)
            self.abort(_NOT_GRPC)
        elif self.received > MAX_RESPONSE_BYTES:
            self.abort(Failure(Cause.SERVER_ERROR, f"the response has more than {size_text(MAX_RESPONSE_BYTES)}"))
        elif not self.is_lost:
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
        if self._transport is not None:
            self._transport.abort()


class Connection(Channel):
    """It is opened once, and is not opened again after it was lost. `close` it in any case."""

    _stream: Stream

    def __init__(self, authority: str, *, is_encrypted: bool) -> None:
        """Prepare a connection. `authority` is the `host:port` by which a proxy can route the calls."""
        super().__init__()
        self._authority, self._scheme = authority, "https" if is_encrypted else "http"
        self._h2 = _Protocol(self._config, self._h2_config)

    async def open(self, route: Route) -> None:
        """Connect. Raises `CallError`."""
        self._stream = await route.open_api(self._h2)

    async def _create_connection(self) -> H2Protocol:
        if self._h2.is_lost:
            raise StreamTerminatedError
        return self._h2

    @property
    def is_lost(self) -> bool:
        """Whether it has ended, or was never opened."""
        return self._h2.is_lost

    async def call(self, call: Call, request: Message, token: str) -> Message:
        """Return the response. Raises `GRPCError` if the member refuses the call, otherwise `CallError`."""
        if (token or call is Call.LOGIN) and not self._stream.may_carry_secrets:
            raise CallError(Failure(Cause.PLAIN_TEXT, self._authority))
        self._h2.received = 0
        method = UnaryUnaryMethod(self, call.value, call.request, call.response)
        try:
            return await method(request, metadata={"token": token} if token else {})
        except GRPCError:
            raise
        except Exception as error:  # noqa: BLE001 - grpclib trusts the server, and raises anything
            self._h2.abort(None if self.is_lost or isinstance(error, StreamTerminatedError) else _INVALID)
        raise CallError(await self.explain())

    async def explain(self) -> Failure:
        """Return why the connection was lost."""
        return self._h2.failure or await self._stream.explain(self._h2.error)

    def close(self) -> None:
        """End the connection at once."""
        self._h2.abort()
        super().close()
