"""NATS connection with workarounds for nats-py bugs. Relies on private APIs, so the nats-py version is capped."""

import asyncio
import contextlib
import ssl
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final, cast

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError
from nats.js.client import JetStreamContext
from nats.js.errors import APIError

from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.redaction import Redactor
from helios_desktop.core.system.certificates import system_context
from helios_desktop.service.recorder.nats.connection_config import NatsConfig

if TYPE_CHECKING:
    from nats.aio.transport import TcpTransport

REQUEST_S: Final = 2.0
RETRY_S: Final = 0.2
MALFORMED: Final = (ArithmeticError, AttributeError, LookupError, RecursionError, TypeError, ValueError)
"""Exceptions that malformed data can trigger, since nats-py does not validate its input."""


class PlainTextError(NatsError):
    """Raised instead of sending a NATS password or token to a remote host without TLS."""


class NatsClient(Client):
    """NATS client that supports reliable cancellation and reconnects after any error.

    Credentials are sent only over TLS or loopback, unless `allows_plain_text` is set.
    """

    def __init__(self, *, allows_plain_text: bool) -> None:
        super().__init__()
        self._allows_plain_text = allows_plain_text

    @property
    def ssl_context(self) -> ssl.SSLContext:
        """The SSL context for TLS connections."""
        return system_context()

    def _connect_command(self) -> bytes:
        """Build the CONNECT command, refusing to send credentials unencrypted.

        The check applies to the actual peer, which may be a discovered server rather than a configured one.
        """
        # WORKAROUND(nats-py 2.17): checking the connection before credentials are sent requires private APIs.
        # Remove this override when there is a public hook.
        has_secret = self.options["password"] or self.options["token"]
        if has_secret and not (self._transport_encrypted or self._allows_plain_text):
            writer = cast("TcpTransport", self._transport)._io_writer
            peer = None if writer is None else writer.get_extra_info("peername")
            host, port, *_rest = peer or ("", 0)
            if not Address("http", host, port).is_loopback:
                raise PlainTextError(f"the password or token is not sent to {host} unencrypted")
        return super()._connect_command()

    async def _process_err(self, err_msg: str) -> None:
        # WORKAROUND(nats-py 2.17): the client disconnects permanently after most server errors.
        # Remove this override when it reconnects.
        if "permissions violation" in err_msg:  # the connection stays open
            await super()._process_err(err_msg)
        else:
            error = NatsError(f"nats: {err_msg}")
            await self._error_cb(error)
            await self._process_op_err(error)

    async def _attempt_reconnect(self) -> None:
        # WORKAROUND(nats-py 2.17): the client waits for the failed server to read all data and shut down TLS.
        # Remove this override when it aborts the connection itself.
        # https://github.com/nats-io/nats.py/issues/671
        self.abort()
        await super()._attempt_reconnect()

    async def _process_connect_init(self) -> None:
        # WORKAROUND(nats-py 2.17): the client stops reconnecting after a malformed greeting.
        # Remove this override when it keeps retrying.
        try:
            await super()._process_connect_init()
        except OSError:  # certificate errors are also ValueErrors
            raise
        except MALFORMED:
            raise NatsError("nats: invalid greeting") from None

    def abort(self) -> None:
        """Close the socket immediately."""
        # WORKAROUND(nats-py 2.17): `close` leaves the socket open if the server does not read.
        # Remove this method when `close` no longer depends on the server.
        if self._transport is not None and (writer := cast("TcpTransport", self._transport)._io_writer):
            writer.transport.abort()

    async def request(
        self,
        subject: str,
        payload: bytes = b"",
        timeout: float = 0.5,  # noqa: ASYNC109 - as in the base class
        old_style: bool = False,
        headers: dict[str, Any] | None = None,
    ) -> Msg:
        """Publish `payload` on `subject`, and wait up to `timeout` seconds for the first reply.

        Arguments and errors are the same as for nats-py's `Client.request`. That method can swallow a task's
        cancellation, so this override makes sure that `CancelledError` is raised.
        """
        with cancellable():
            return await super().request(subject, payload, timeout, old_style, headers)


@contextlib.contextmanager
def cancellable() -> Iterator[None]:
    """Ensure that a cancellation of the current task propagates, even if code in the block swallows it."""
    # WORKAROUND(nats-py 2.17): it swallows a cancellation while it flushes or closes, also after a failed attempt to
    # connect. Remove this function when it no longer does.
    task = asyncio.current_task()
    before = 0 if task is None else task.cancelling()
    try:
        yield
    finally:
        if task is not None and task.cancelling() > before:
            raise asyncio.CancelledError


class NatsConnection:
    """A NATS connection that reconnects automatically and tracks the last error.

    Args:
        nats_config: Server addresses and credentials.
        allows_plain_text: Whether credentials may be sent to a remote host without TLS.

    Attributes:
        client: The current client, which `open` may replace.
        error: The last failure, or None. The caller resets it after a success.
    """

    def __init__(self, nats_config: NatsConfig, *, allows_plain_text: bool) -> None:
        self.nats_config = nats_config
        self._allows_plain_text = allows_plain_text
        self.client = NatsClient(allows_plain_text=allows_plain_text)
        self.error: Exception | None = None

    def connected(self) -> NatsClient:
        """Return the NATS client, after checking that it is connected.

        Raises:
            ConnectionResetError: The client is disconnected. Using it would buffer messages and send them late.
        """
        if not self.client.is_connected:
            raise ConnectionResetError("not connected")
        return self.client

    def jetstream(self) -> JetStreamContext:
        """Return a JetStream context with the request timeout (`REQUEST_S`). Raises OSError while disconnected."""
        return self.connected().jetstream(timeout=REQUEST_S)

    async def open(self) -> None:
        """Close any previous client, and wait until a new client is connected to NATS. There is no overall timeout.

        Failed attempts to reach a server are stored in `error` and retried; success resets `error`. Errors that nats-py
        does not retry are raised.
        """
        if self.client.options:
            await self.close()
            self.client = NatsClient(allows_plain_text=self._allows_plain_text)
        with cancellable():
            await self.client.connect(
                list(self.nats_config.servers),
                name="helios-gateway",
                error_cb=self.on_error,
                max_reconnect_attempts=-1,
                reconnect_time_wait=RETRY_S,  # type: ignore[arg-type]  # nats-py also accepts a float
                # Fail over from a hung server before the other recorders consider this one dead.
                ping_interval=0.6,  # type: ignore[arg-type]  # nats-py also accepts a float
                connect_timeout=1,
                user=self.nats_config.user or None,
                password=self.nats_config.password or None,
                token=self.nats_config.token or None,
            )
        self.error = None

    async def close(self) -> None:
        """Disconnect from NATS.

        If disconnecting fails or times out (`REQUEST_S`), the socket is aborted and no error is raised.
        """
        try:
            async with asyncio.timeout(REQUEST_S):
                with cancellable():
                    await self.client.close()
        except NatsError, OSError:
            self.client.abort()

    async def on_error(self, error: Exception) -> None:
        """Store a failure in `error`. Timeouts and resets do not overwrite an earlier, more informative error."""
        task = asyncio.current_task()
        if task is not None and task.cancelling():
            raise asyncio.CancelledError  # `connect` may swallow it (see `cancellable`) and retry forever
        if self.error is None or not isinstance(error, ConnectionResetError | TimeoutError):
            self.error = error

    def explain(self, error: Exception, *, is_alone: bool = True) -> str:
        """Format a NATS failure for the user, with its impact, cause and suggested fix. Secrets are redacted.

        Args:
            error: The failure to describe.
            is_alone: True if the recorder has lost contact with NATS and its peers. False if only JetStream has failed,
                so that alerts and recordings cannot be stored.
        """
        reason = Redactor(self.nats_config.password, self.nats_config.token).detail(error_text(error))
        if isinstance(error, PlainTextError):
            advice = "Use tls://, or set allows_plain_text = true for each cluster in profiles.toml."
        elif "authorization" in reason.lower():
            advice = "Check the user in the address, and the credential nats.password or nats.token."
        else:
            advice = "Check that nats-server is running with JetStream, and has space."
        state = "is running standalone, without" if is_alone else "cannot store alerts and recordings in"
        servers = ", ".join(self.nats_config.servers)
        return f"This recorder {state} NATS at {servers} ({reason}). {advice} It rejoins automatically."


def error_text(error: Exception) -> str:
    """Return an exception's message, or its type name if the message is empty, as for timeouts."""
    if isinstance(error, APIError):
        return error.description or "JetStream is not responding"
    return str(error) or type(error).__name__
