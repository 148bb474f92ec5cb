"""gRPC client for a single etcd member, with automatic login."""

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from typing import Any, Final

import msgspec
from google.protobuf.json_format import MessageToDict
from google.protobuf.message import Message
from grpclib.const import Status
from grpclib.exceptions import GRPCError

from helios_desktop.core.model.observation import Cause, Diagnosis
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.core.sources.net.proxies import proxy_of, proxy_suffix
from helios_desktop.core.sources.net.redaction import Redactor
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.channel import GrpcChannel
from helios_desktop.etcd.live.rpc.proxy_detection import find_http_2_proxy
from helios_protocol.messages import MAX_MEMBERS
from helios_system.timeouts import lag_tolerant_timeout

STATUS_TIMEOUT_S: Final = 3.0
LOGIN_TIMEOUT_S: Final = 10.0
"""Timeout for a login call.

It exceeds etcd's own 7 s timeout, so that etcd has time to report that there is no quorum.
"""
LOGIN_PAUSE_S: Final = 60.0
MAX_LISTED: Final = 10 * MAX_MEMBERS
"""Maximum number of URLs in a member list, or errors in a status."""
_TOKEN: Final = re.compile("[!-~]{1,4096}")
"""Pattern for tokens that are safe to send in a header."""
# Errors must be identified by their message, because some have the status code UNKNOWN.
_NEEDS_LOGIN: Final = re.compile("user name is empty|invalid auth token|revision of auth store is old")
_NO_ROLE: Final = "permission denied"
_WRONG_PASSWORD: Final = "authentication failed"  # noqa: S105 - an error message


class EtcdClient:
    """gRPC client for one member. Create it on a running event loop, and call `close` when done.

    The connection is reused, since one TLS handshake puts more load on the member than a second of polling does.

    Attributes:
        before_login: A hook that is awaited before sending the password. It can raise `CallError` to prevent the login.
    """

    def __init__(self, endpoint: Endpoint, connector: Connector) -> None:
        self.before_login: Callable[[], Awaitable[None]] | None = None
        self._endpoint = endpoint
        self._connector = connector
        self._credentials = endpoint.credentials
        self._redactor = Redactor(endpoint.credentials.password)
        self._token = ""
        self._next_login_s = 0.0
        self._logging_in = asyncio.Lock()
        self._opening: asyncio.Task[GrpcChannel] | None = None

    async def close(self) -> None:
        """Close the connection. A later call opens a new one."""
        opening = self._opening
        self._opening = None
        if opening is not None:
            opening.add_done_callback(_close_opened)  # runs even if this task is cancelled
            opening.cancel()
            await asyncio.wait({opening})

    def with_own_connection(self) -> "EtcdClient":
        """Return a client that shares this login but has its own connection.

        A timeout on the original client therefore cannot abort the new client's calls.
        """
        other = EtcdClient(self._endpoint, self._connector)
        other._token = self._token
        other._redactor = self._redactor
        return other

    async def read(self, call: Call, timeout_s: float = STATUS_TIMEOUT_S, **fields: Any) -> str:
        """Make a gRPC call, logging in if necessary, and return the response as JSON.

        The format matches etcd's JSON API. Raises `CallError` on failure.
        """
        request = call.request(**fields)
        token = self._token
        try:
            try:
                response = await self._call(call, request, timeout_s)
            except GRPCError as error:
                if not (self._credentials.has_login and _may_login_help(error.message or "", token)):
                    raise
                # Calls through a load balancer or proxy run concurrently, and should share a single login.
                async with self._logging_in:
                    if self._token in {"", token}:
                        await self._log_in()
                response = await self._call(call, request, timeout_s)
        except GRPCError as error:
            raise CallError(find_http_2_proxy(error.message or "") or self._failure(error)) from None
        _check_lengths(response)
        text = msgspec.json.encode(MessageToDict(response, preserving_proto_field_name=True)).decode()
        return self._redactor.data(text)

    async def _log_in(self) -> None:
        if self.before_login is not None:
            await self.before_login()
        # Rate-limit logins: each one adds a Raft log entry, and fails if there is no quorum.
        if time.monotonic() < self._next_login_s:
            raise CallError(Failure(Cause.SERVER_ERROR, "the last login failed; the next attempt is within a minute"))
        self._next_login_s = time.monotonic() + LOGIN_PAUSE_S

        self._token = ""
        request = Call.LOGIN.request(name=self._credentials.username, password=self._credentials.password)
        try:
            token = MessageToDict(await self._call(Call.LOGIN, request, LOGIN_TIMEOUT_S)).get("token", "")
        except CallError as error:
            if error.failure.cause is Cause.PLAIN_TEXT:
                self._next_login_s = 0.0  # nothing was sent
            raise
        if _TOKEN.fullmatch(token) is None:
            raise CallError(Failure(Cause.SERVER_ERROR, "the response to the login has no valid token"))

        self._token = token
        self._redactor.remember(token)
        # Allow the next login sooner, because a member may restart and lose its tokens at any time.
        self._next_login_s -= LOGIN_PAUSE_S - LOGIN_TIMEOUT_S

    async def _call(self, call: Call, request: Message, timeout_s: float) -> Message:
        try:
            async with lag_tolerant_timeout(timeout_s):
                connection = await self._connect()
                return await connection.call(call, request, self._token)
        except TimeoutError:
            await self.close()  # after packet loss, a new connection recovers sooner than the old one
            address = self._endpoint.address
            detail = f"{address.name}: no response in time{proxy_suffix(proxy_of(address))}"
            raise CallError(Failure(Cause.TIMEOUT, detail)) from None

    async def _connect(self) -> GrpcChannel:
        """Return the open connection, connecting first if necessary.

        The attempt continues if the caller is cancelled, and the next call picks up its result.
        """
        opening = self._opening
        if opening is not None and opening.done() and not opening.exception() and opening.result().is_lost:
            await self.close()
        opening = self._opening
        if opening is None:
            opening = self._opening = asyncio.create_task(self._open(), name="connect to etcd")
        if not opening.done():
            await asyncio.wait({opening})
        if opening.cancelled():
            raise TimeoutError  # another call timed out and closed the connection
        if opening.exception() and self._opening is opening:
            self._opening = None
        return opening.result()

    async def _open(self) -> GrpcChannel:
        address = self._endpoint.address
        connection = GrpcChannel(
            address.host_and_port.encode("ascii", "replace").decode(), is_encrypted=address.is_encrypted
        )
        try:
            await connection.open(self._connector)
        except BaseException:
            connection.close()
            raise
        return connection

    def _failure(self, error: GRPCError) -> Failure:
        text = error.message or error.status.name
        detail = self._redactor.detail(text)
        if _WRONG_PASSWORD in text:
            return Failure(Cause.BAD_CREDENTIALS, detail)
        if _NEEDS_LOGIN.search(text):
            return Failure(Cause.BAD_CREDENTIALS, detail, diagnosis=Diagnosis.USER_REQUIRED)
        if _NO_ROLE in text:
            return Failure(Cause.NOT_ADMIN, detail)
        if error.status is Status.UNIMPLEMENTED or "content-type" in text:
            return Failure(Cause.NOT_FOUND, detail)
        if "has been compacted" in text:
            return Failure(Cause.SERVER_ERROR, detail, diagnosis=Diagnosis.REVISION_COMPACTED)
        return Failure(Cause.SERVER_ERROR, detail)


def _may_login_help(error: str, token: str) -> bool:
    # Without a token, the user is the one in the client certificate.
    return _NEEDS_LOGIN.search(error) is not None or (_NO_ROLE in error and not token)


def _close_opened(opening: "asyncio.Task[GrpcChannel]") -> None:
    if not opening.cancelled() and opening.exception() is None:
        opening.result().close()


def _check_lengths(response: Message) -> None:
    """Raise `CallError` if the response lists too many members, URLs or errors.

    The response size limit is not enough, because an item can be as small as two bytes and is slow to convert.
    """
    members = getattr(response, "members", ())
    errors = getattr(response, "errors", ())
    if len(members) > MAX_MEMBERS:
        raise CallError(Failure(Cause.SERVER_ERROR, f"the member list has more than {MAX_MEMBERS} members"))
    if len(errors) + sum(len(member.clientURLs) + len(member.peerURLs) for member in members) > MAX_LISTED:
        raise CallError(Failure(Cause.SERVER_ERROR, f"the response has more than {MAX_LISTED} URLs or errors"))
