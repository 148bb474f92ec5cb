"""The client of nats-py, with fixes. This uses private names, so its version has an upper bound."""

import asyncio
import contextlib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, Final, cast

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.errors import Error as NatsError
from nats.js.api import KeyValueConfig
from nats.js.client import JetStreamContext
from nats.js.errors import NotFoundError
from nats.js.kv import KeyValue

from helios_desktop.core.sources.address import Address

if TYPE_CHECKING:
    from nats.aio.transport import TcpTransport

REQUEST_S: Final = 2.0
FAILURES: Final = (NatsError, OSError)  # a timeout is an OSError, too


class PlainTextError(NatsError):
    """The login was not sent, because others could read it."""


class NatsClient(Client):
    """A client whose requests can be cancelled, and that reconnects after any error.

    It sends a password or token only over TLS or to this machine, unless `allows_plain_text`.
    """

    def __init__(self, *, allows_plain_text: bool) -> None:
        super().__init__()
        self._allows_plain_text = allows_plain_text

    def _connect_command(self) -> bytes:
        """Return the login for the present connection, which can be to a server that another one has announced."""
        has_secret = self.options["password"] or self.options["token"]
        if has_secret and not (self._transport_encrypted or self._allows_plain_text):
            writer = cast("TcpTransport", self._transport)._io_writer
            host, port, *_rest = (writer and writer.get_extra_info("peername")) or ("", 0)
            if not Address("http", host, port).is_loopback:
                raise PlainTextError(f"the password or token is not sent to {host} unencrypted")
        return super()._connect_command()

    async def _process_err(self, err_msg: str) -> None:
        """Handle an error that the server reported. After most of them, nats-py would stay disconnected for good."""
        if "permissions violation" in err_msg:  # the connection stays open
            await super()._process_err(err_msg)
        else:
            error = NatsError(f"nats: {err_msg}")
            await self._error_cb(error)
            await self._process_op_err(error)

    async def request(
        self,
        subject: str,
        payload: bytes = b"",
        timeout: float = 0.5,  # noqa: ASYNC109 - as in the base class
        old_style: bool = False,
        headers: dict[str, Any] | None = None,
    ) -> Msg:
        """Send a request, and return its response."""
        with cancellable():
            return await super().request(subject, payload, timeout, old_style, headers)


@contextlib.contextmanager
def cancellable() -> Iterator[None]:
    """Raise `CancelledError` at the end of the block if this task was cancelled within it.

    Before Python 3.12, `asyncio.wait_for` forgets that if the result arrives at the same time, and nats-py uses it.
    """
    task = asyncio.current_task()
    before = 0 if task is None else task.cancelling()
    try:
        yield
    finally:
        if task is not None and task.cancelling() > before:
            raise asyncio.CancelledError


async def open_bucket(stream: JetStreamContext, config: KeyValueConfig) -> KeyValue:
    """Return a key-value bucket, which is created if it is missing. Raises `FAILURES`."""
    try:
        return await stream.key_value(config.bucket)
    except NotFoundError:
        return await stream.create_key_value(config)
