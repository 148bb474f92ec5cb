"""An etcd member whose responses are set by the test, with gRPC and metrics over real sockets."""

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

from helios_desktop.core.cluster.reducer import apply_observation
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, connection_change, tick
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

Reply = Mapping[str, Any] | GRPCError | None
"""A message in the JSON mapping of protobuf, an error, or None for no response at all."""


def status_of(leader: int, *, member: int = 1, index: int = 5) -> dict[str, Any]:
    """Return the status of a member of cluster 9."""
    header = {"member_id": member, "cluster_id": 9}
    return {"header": header, "leader": leader, "raftTerm": 2, "raftIndex": 5, "raftAppliedIndex": index}


class FakeMember:
    """The member `n<number>`. The last status of the list is repeated.

    members: the client URLs of the other members by number; it lists itself with `urls`, by default its own address
    metrics: the text of `/metrics`, on a port of its own; None for no response at all
    calls:   those that it has received, with their requests
    """

    def __init__(self, *statuses: Reply, number: int = 1) -> None:
        self.number = number
        self.statuses = list(statuses or [status_of(1, member=number)])
        self.has_users = False
        self.urls: list[str] = []
        self.members: dict[int, list[str]] = {2: []}
        self.login: Reply = {"token": TOKEN}
        self.metrics: str | None = f'etcd_server_id{{server_id="{number:x}"}} 1\netcd_server_proposals_pending 1\n'
        self.calls: list[tuple[Call, dict[str, Any]]] = []
        self.port = self.metrics_port = 0

    @property
    def url(self) -> str:
        """Where it serves gRPC."""
        return f"http://127.0.0.1:{self.port}"

    def endpoint(self, credentials: Credentials | None = None) -> Endpoint:
        """Return how to connect to it."""
        address = Address("http", "127.0.0.1", self.port, source="etcd")
        return Endpoint(address, credentials or Credentials(), metrics_port=self.metrics_port)

    def count(self, call: Call) -> int:
        """Return how often it has received a call."""
        return sum(item is call for item, _request in self.calls)

    def reply(self, call: Call, token: object) -> Reply:
        """Return what it responds."""
        if call is Call.LOGIN:
            return self.login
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
        """Respond to a request for the metrics."""
        if self.metrics is None:
            await asyncio.Event().wait()
        response = web.Response(text=self.metrics)
        response.enable_compression()
        return response

    async def _respond(self, call: Call, stream: Stream[Any, Any]) -> None:
        self.calls.append((call, MessageToDict(await stream.recv_message() or call.request())))
        reply = self.reply(call, stream.metadata and stream.metadata.get("token"))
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
    async def serving(self, tls: ssl.SSLContext | None = None) -> AsyncIterator["FakeMember"]:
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
    """Yield a client, and close it."""
    client = EtcdClient(endpoint, Connector(endpoint))
    try:
        yield client
    finally:
        await client.close()


class Watched:
    """What a session observes, and the addresses of the members that it has found last."""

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
        """Wait for that many further statuses."""
        wanted = len(self.statuses) + count
        await self.until(lambda: len(self.statuses) >= wanted)

    @property
    def phases(self) -> list[tuple[Phase, Cause]]:
        """The phases of the connection."""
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
        """The statuses; empty for one that timed out."""
        return [json.loads(item.text).get("response", {}) for item in self.observations if item.source == STATUS]

    @property
    def leaders(self) -> list[str]:
        """The ids of the leaders in the statuses."""
        return [status.get("leader", "0") if status else "" for status in self.statuses]


@asynccontextmanager
async def session_with(endpoint: Endpoint, slowdown: int = 1) -> AsyncIterator[Watched]:
    """Run a session."""
    watched = Watched(endpoint, slowdown)
    async with in_background(watched.session.run(), "session"):
        yield watched


@asynccontextmanager
async def watching(member: FakeMember, credentials: Credentials | None = None) -> AsyncIterator[Watched]:
    """Serve a member, and run a session with it."""
    async with member.serving(), session_with(member.endpoint(credentials)) as watched:
        yield watched
