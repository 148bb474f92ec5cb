"""A fake etcd member that serves scripted gRPC responses and metrics over real sockets."""

import asyncio
import json
import socket
import ssl
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from typing import Any, Final

from aiohttp import web
from aiohttp.test_utils import TestServer
from google.protobuf.json_format import MessageToDict, ParseDict
from grpclib.const import Cardinality, Handler, Status
from grpclib.exceptions import GRPCError
from grpclib.server import Server, Stream

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, connection_change, tick
from helios_desktop.core.projection.reducer import apply_observation
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.poll_rate import PollRate
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.responses import METRICS, STATUS
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from helios_desktop.etcd.live.session import EtcdSession
from helios_system.tasks import in_background
from tests.support.waiting import until

TOKEN: Final = "AbCdEfGhIjKlMnOp.12"
NO_TOKEN: Final = GRPCError(Status.INVALID_ARGUMENT, "etcdserver: user name is empty")
NO_LEADER: Final = GRPCError(Status.UNAVAILABLE, "etcdserver: no leader")
LOGIN_TIMED_OUT: Final = GRPCError(Status.UNAVAILABLE, "etcdserver: request timed out")
NOT_FOR_LEARNER: Final = GRPCError(Status.UNAVAILABLE, "etcdserver: rpc not supported for learner")

Reply = Mapping[str, Any] | GRPCError | None
"""A message in protobuf's JSON mapping, an error, or None to make the call hang."""


def status_of(leader: int, *, member: int = 1, index: int = 5) -> dict[str, Any]:
    """Build a status response with cluster ID 9."""
    header = {"member_id": member, "cluster_id": 9}
    return {"header": header, "leader": leader, "raftTerm": 2, "raftIndex": 5, "raftAppliedIndex": index}


class FakeMember:
    """A fake etcd server named `n<number>`.

    Attributes:
        statuses: Replies to successive status calls. The last one repeats.
        urls: Advertised client URLs. If empty, the actual address is used.
        members: The other members' client URLs, by member number.
        metrics: Body of `/metrics`, served on a separate port, or None to make the request hang.
        has_leader: If False, the metrics say so, logins time out, and calls that require a leader are refused.
        is_learner: Whether all calls except the status are refused.
        tokens: The tokens received.
        calls: Received calls and their requests.
    """

    def __init__(self, *statuses: Reply, number: int = 1) -> None:
        self.number = number
        self.statuses = list(statuses or [status_of(1, member=number)])
        self.has_users = False
        self.has_leader = True
        self.is_learner = False
        self.tokens: set[object] = set()
        self.urls: list[str] = []
        self.members: dict[int, list[str]] = {2: []}
        self.login: Reply = {"token": TOKEN}
        self.metrics: str | None = f'etcd_server_id{{server_id="{number:x}"}} 1\netcd_server_proposals_pending 1\n'
        self.calls: list[tuple[Call, dict[str, Any]]] = []
        self.port = self.metrics_port = 0

    @property
    def url(self) -> str:
        """The gRPC URL."""
        return f"http://127.0.0.1:{self.port}"

    def endpoint(self, credentials: Credentials | None = None) -> Endpoint:
        """Return an endpoint for connecting to this member."""
        address = Address("http", "127.0.0.1", self.port, source="etcd")
        return Endpoint(address, credentials or Credentials(), metrics_port=self.metrics_port)

    def count(self, call: Call) -> int:
        """Return the number of times `call` was received."""
        return sum(item is call for item, _request in self.calls)

    def reply(self, call: Call, token: object) -> Reply:
        """Return the scripted reply to a call."""
        if call is Call.LOGIN:
            return self.login if self.has_leader else LOGIN_TIMED_OUT
        if self.has_users and token != TOKEN:
            return NO_TOKEN
        header = {"member_id": self.number, "cluster_id": 9}
        if call is Call.MEMBER_LIST:
            urls = sorted({**self.members, self.number: self.urls or [self.url]}.items())
            return {"header": header, "members": [{"ID": n, "name": f"n{n}", "clientURLs": at} for n, at in urls]}
        if call is Call.DATA_HASH:
            return {"header": header, "hash": 7}
        return self.statuses.pop(0) if len(self.statuses) > 1 else self.statuses[0]

    async def respond_with_metrics(self, _request: web.Request) -> web.StreamResponse:
        """Handle `GET /metrics`."""
        if self.metrics is None:
            await asyncio.Event().wait()
        response = web.Response(text=f"{self.metrics}etcd_server_has_leader {self.has_leader:d}\n")
        response.enable_compression()
        return response

    async def _respond(self, call: Call, stream: Stream[Any, Any]) -> None:
        self.calls.append((call, MessageToDict(await stream.recv_message() or call.request())))
        metadata = dict(stream.metadata or {})
        if "token" in metadata:
            self.tokens.add(metadata["token"])

        reply: Reply
        if self.is_learner and call is not Call.STATUS:
            reply = NOT_FOR_LEARNER
        elif metadata.get("hasleader") == "true" and not self.has_leader:
            reply = NO_LEADER
        else:
            reply = self.reply(call, metadata.get("token"))

        if reply is None:
            await asyncio.Event().wait()
        elif isinstance(reply, GRPCError):
            raise GRPCError(reply.status, reply.message)
        else:
            await stream.send_message(ParseDict(dict(reply), call.response()))

    def __mapping__(self) -> dict[str, Handler]:
        return {
            call.value: Handler(partial(self._respond, call), Cardinality.UNARY_UNARY, call.request, call.response)
            for call in Call
        }

    @asynccontextmanager
    async def serving(self, tls: ssl.SSLContext | None = None) -> AsyncIterator[FakeMember]:
        """Serve on two free ports of the loopback interface. Only gRPC uses `tls`."""
        app = web.Application()
        server = Server([self])
        listener = socket.create_server(("127.0.0.1", 0))
        app.router.add_get("/metrics", self.respond_with_metrics)
        await server.start(sock=listener, ssl=tls)
        try:
            async with TestServer(app, host="127.0.0.1") as http:
                self.port = listener.getsockname()[1]
                self.metrics_port = http.port or 0
                yield self
        finally:
            server.close()
            await server.wait_closed()


@asynccontextmanager
async def client_of(endpoint: Endpoint) -> AsyncIterator[EtcdClient]:
    """Yield an `EtcdClient` and close it on exit."""
    client = EtcdClient(endpoint, Connector(endpoint))
    try:
        yield client
    finally:
        await client.close()


class EtcdSessionLog:
    """An etcd session with a log of its observations and its most recently discovered member addresses."""

    def __init__(self, endpoint: Endpoint, slowdown: int = 1) -> None:
        self.observations: list[Observation] = []
        self.found: Mapping[str, Address] = {}
        self._changed = asyncio.Event()
        self.until = partial(until, changed=self._changed)
        self.poll_rate = PollRate(slowdown)
        options = SessionOptions(endpoint.address.name, self._add, time.time_ns, poll_rate=self.poll_rate)
        self.session = EtcdSession(endpoint, replace(options, on_members=self._set_found))

    def _add(self, observation: Observation) -> None:
        self.observations.append(observation)
        self._changed.set()

    def _set_found(self, found: Mapping[str, Address]) -> None:
        self.found = found

    async def more_statuses(self, count: int = 3) -> None:
        """Wait for `count` more status responses."""
        target_count = len(self.statuses) + count
        await self.until(lambda: len(self.statuses) >= target_count)

    @property
    def phases(self) -> list[tuple[Phase, Cause]]:
        """The connection's phase changes so far, with their causes."""
        changes = [connection_change(item) for item in self.observations if item.kind is Kind.CONNECTION]
        return [(change.phase, change.cause) for change in changes]

    @property
    def state(self) -> ClusterState:
        """The state after all observations and a tick."""
        state = ClusterState(now_ns=self.observations[0].received_ns)
        for observation in (*self.observations, tick(self.observations[-1].received_ns)):
            state, _events = apply_observation(state, observation)
        return state

    @property
    def has_metrics(self) -> bool:
        """Whether metrics were observed."""
        return any(observation.source == METRICS for observation in self.observations)

    @property
    def statuses(self) -> list[dict[str, Any]]:
        """The status responses so far, with an empty dict for each timeout."""
        return [json.loads(item.text).get("response", {}) for item in self.observations if item.source == STATUS]

    @property
    def leaders(self) -> list[str]:
        """The leader ID in each status response."""
        return [status.get("leader", "0") if status else "" for status in self.statuses]


@asynccontextmanager
async def running_etcd_session(endpoint: Endpoint, slowdown: int = 1) -> AsyncIterator[EtcdSessionLog]:
    """Run an etcd session in the background and yield its log."""
    log = EtcdSessionLog(endpoint, slowdown)
    async with in_background(log.session.run(), "session"):
        yield log


@asynccontextmanager
async def serve_and_monitor(
    member: FakeMember, credentials: Credentials | None = None
) -> AsyncIterator[EtcdSessionLog]:
    """Serve a fake member, run a session against it, and yield the session's log."""
    async with member.serving(), running_etcd_session(member.endpoint(credentials)) as log:
        yield log
