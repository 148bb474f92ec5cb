"""A session with an etcd member whose responses are set by the test. `tests/e2e/etcd` has a real cluster."""

import asyncio
import json
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, connection_change
from helios_desktop.core.monitor.common_check_steps import try_session
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.credentials import Credentials
from helios_desktop.core.sources.etcd import session as etcd_session
from helios_desktop.core.sources.etcd.client import MAX_RESPONSE_BYTES, EtcdClient, Request
from helios_desktop.core.sources.etcd.responses import METRICS
from helios_desktop.core.sources.etcd.session import EtcdSession
from helios_desktop.core.sources.failures import CallError, Failure
from helios_desktop.core.sources.source import Endpoint, SessionOptions

READ_ONLY = {
    ("POST", "/v3/maintenance/status", "{}"),
    ("POST", "/v3/cluster/member/list", '{"linearizable":false}'),
    ("GET", "/metrics", ""),
}
LOGIN = ("POST", "/v3/auth/authenticate", '{"name":"root","password":"secret"}')
NO_TOKEN = (400, '{"code":3, "message":"etcdserver: user name is empty"}')


@pytest.fixture(autouse=True)
def _short_periods(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(etcd_session, "STATUS_PERIOD_NS", 20_000_000)
    monkeypatch.setattr(etcd_session, "METRICS_PERIOD_NS", 40_000_000)


def status(leader: int, term: int = 2, index: int = 5) -> tuple[int, str]:
    header = {"member_id": "1", "cluster_id": "9"}
    body = {"header": header, "leader": str(leader), "raftTerm": str(term), "raftIndex": "5"}
    body["raftAppliedIndex"] = str(index)
    return 200, json.dumps(body)


class Member:
    """The member with the id 1. The last status of the list is repeated."""

    def __init__(self, *statuses: tuple[int, str]) -> None:
        self.statuses = list(statuses)
        self.has_users = False
        self.others = ["n2"]
        self.login = (200, '{"token":"abc.1"}')
        self.requests: list[tuple[str, str, str]] = []
        self.port = 0

    async def respond(self, request: web.Request) -> web.Response:
        """Respond to any request."""
        self.requests.append((request.method, request.path_qs, await request.text()))
        code, text = self._response(request)
        return web.Response(status=code, text=text)

    def _response(self, request: web.Request) -> tuple[int, str]:
        if request.path == "/v3/auth/authenticate":
            return self.login
        if request.path == "/metrics":
            return 200, "etcd_server_proposals_pending 1\n"
        if self.has_users and request.headers.get("Authorization") != "abc.1":
            return NO_TOKEN
        if request.path == "/v3/cluster/member/list":
            url = f"http://127.0.0.1:{self.port}"
            others = [{"ID": name[1:], "name": name} for name in self.others]
            members = [{"ID": "1", "name": "n1", "clientURLs": [url]}, *others]
            return 200, json.dumps({"header": {"member_id": "1"}, "members": members})
        return self.statuses.pop(0) if len(self.statuses) > 1 else self.statuses[0]


class Watched:
    """What a session observes."""

    def __init__(self) -> None:
        self.observations: list[Observation] = []
        self.session: EtcdSession
        self._changed = asyncio.Event()

    def add(self, observation: Observation) -> None:
        """Add an observation."""
        self.observations.append(observation)
        self._changed.set()

    async def until(self, is_there: Callable[[], bool]) -> None:
        """Wait for a condition, which can change with each observation."""
        async with asyncio.timeout(60):
            while not is_there():
                self._changed.clear()
                await self._changed.wait()

    @property
    def phases(self) -> list[tuple[Phase, Cause]]:
        """The phases of the connection."""
        changes = [connection_change(one) for one in self.observations if one.kind is Kind.CONNECTION]
        return [(change.phase, change.cause) for change in changes]

    @property
    def has_metrics(self) -> bool:
        """Whether metrics were observed."""
        return any(one.source == METRICS for one in self.observations)

    @property
    def leaders(self) -> list[str]:
        """The ids of the leaders in the statuses."""
        found = [one.text for one in self.observations if one.source.endswith("/status")]
        return [json.loads(text).get("response", {}).get("leader", "") for text in found]


@asynccontextmanager
async def watching(member: Member, credentials: Credentials | None = None) -> AsyncIterator[Watched]:
    app = web.Application()
    app.router.add_route("*", "/{path:.*}", member.respond)
    watched = Watched()
    async with TestServer(app, host="127.0.0.1") as server:
        member.port = server.port or 0
        address = Address("http", "127.0.0.1", member.port, source="etcd")
        session = EtcdSession(
            Endpoint(address, credentials or Credentials()), SessionOptions(address.name, watched.add, time.time_ns)
        )
        watched.session = session
        running = asyncio.create_task(session.run())
        try:
            yield watched
        finally:
            running.cancel()
            await asyncio.wait({running})


async def test_only_read_only_requests_are_sent() -> None:
    member = Member(status(2), (500, "broken"), status(1), status(0))
    async with watching(member, Credentials("root", "secret")) as watched:
        await watched.until(lambda: watched.leaders[-1:] == ["0"] and watched.has_metrics)
    assert set(member.requests) == READ_ONLY
    assert watched.phases[1:3] == [(Phase.LIVE, Cause.NONE), (Phase.BACKOFF, Cause.SERVER_ERROR)]


async def test_removed_member_is_not_in_the_list_of_the_next_status() -> None:
    member = Member(status(2))
    member.others = ["n2", "n3"]
    async with watching(member) as watched:
        await watched.until(lambda: len(watched.leaders) >= 1)
        member.others, member.statuses = ["n2"], [status(2, index=6)]
        before = len(watched.leaders)
        await watched.until(lambda: len(watched.leaders) >= before + 3)
    lists = [one.text for one in watched.observations if one.source.endswith("/member/list")]
    assert ["n3" in text for text in lists] == [True, False]


async def test_data_hash_is_read_only_if_asked_for() -> None:
    member = Member(status(2))
    async with watching(member) as watched:
        await watched.until(lambda: len(watched.leaders) >= 2)
        assert not any(path == "/v3/maintenance/hashkv" for _method, path, _body in member.requests)
        await watched.session.read_data_hash(7, 1)
        await watched.until(lambda: any(one.source.endswith("/hashkv") for one in watched.observations))
    assert ("POST", "/v3/maintenance/hashkv", '{"revision":7}') in member.requests


async def test_impossible_numbers_are_no_status_of_etcd() -> None:
    strange = {"header": {"member_id": "1", "revision": "many"}, "leader": "1", "raftTerm": "2"}
    async with watching(Member(status(2), (200, json.dumps(strange)))) as watched:
        await watched.until(lambda: any(cause is Cause.NOT_FOUND for _phase, cause in watched.phases))


async def test_login_happens_once_and_only_if_the_member_requires_it() -> None:
    member = Member(status(2))
    member.has_users = True
    async with watching(member, Credentials("root", "secret")) as watched:
        await watched.until(lambda: len(watched.leaders) >= 3 and watched.has_metrics)
    assert set(member.requests) == {*READ_ONLY, LOGIN}
    assert member.requests.count(LOGIN) == 1


async def test_refused_login_is_not_repeated() -> None:
    member = Member(status(2))
    member.has_users = True
    member.login = (400, '{"code":3, "message":"authentication failed, invalid user ID or password"}')
    async with watching(member, Credentials("root", "secret")) as watched:
        await watched.until(lambda: watched.phases[-1:] == [(Phase.REJECTED, Cause.BAD_CREDENTIALS)])
    assert member.requests.count(LOGIN) == 1


async def test_login_without_quorum_is_not_repeated_immediately() -> None:
    member = Member(status(2))
    member.has_users = True
    member.login = (503, '{"code":14, "message":"etcdserver: request timed out"}')
    async with watching(member, Credentials("root", "secret")) as watched:
        await watched.until(lambda: (Phase.BACKOFF, Cause.SERVER_ERROR) in watched.phases)
        member.has_users = False
        await watched.until(lambda: watched.phases[-1][0] is Phase.LIVE)
    assert member.requests.count(LOGIN) == 1


@pytest.mark.parametrize("hanging", [{Request.STATUS}, set(Request)], ids=["status", "all"])
async def test_member_whose_requests_time_out_is_connected_only_while_its_metrics_respond(
    hanging: set[Request], monkeypatch: pytest.MonkeyPatch
) -> None:
    read = EtcdClient.read

    async def read_or_time_out(client: EtcdClient, request: Request, *_timeout: float) -> str:
        if request in hanging:
            raise CallError(Failure(Cause.TIMEOUT))
        return await read(client, request)

    async with watching(Member(status(2))) as watched:
        await watched.until(lambda: watched.has_metrics)
        monkeypatch.setattr(EtcdClient, "read", read_or_time_out)
        if Request.METRICS in hanging:
            await watched.until(lambda: watched.phases[-1] == (Phase.BACKOFF, Cause.NO_RESPONSE))
        else:
            await watched.until(lambda: "" in watched.leaders)


@pytest.mark.parametrize("code", [404, 405, 501])
async def test_port_without_the_api_is_rejected(code: int) -> None:
    async with watching(Member((code, "<h1>Error</h1>"))) as watched:
        await watched.until(lambda: watched.phases[-1:] == [(Phase.REJECTED, Cause.NOT_FOUND)])


async def test_check_of_a_learner_counts_no_members() -> None:
    code, text = status(2)
    member = Member((code, json.dumps({**json.loads(text), "isLearner": True})))
    async with watching(member):
        address = Address("http", "127.0.0.1", member.port, source="etcd")
        config = ClusterConfig("Test", (address,), Credentials())
        found = await try_session(config.endpoint(address), time.time_ns, 60)
    assert (found.text, found.advice) == (
        "1 is a learner, and does not know the other members.",
        "Connect to a voting member.",
    )


@pytest.mark.parametrize(
    "odd",
    [(200, status(2)[1] + " " * MAX_RESPONSE_BYTES), (200, '{"header":{"member_id":"1"},"raftIndex":""}')],
    ids=["too large", "empty number"],
)
async def test_odd_response_is_a_connection_problem_and_polling_continues(odd: tuple[int, str]) -> None:
    async with watching(Member(status(2), odd, status(3))) as watched:
        await watched.until(lambda: "3" in watched.leaders)
    assert [phase for phase, _cause in watched.phases] == [Phase.CONNECTING, Phase.LIVE, Phase.BACKOFF, Phase.LIVE]


async def test_compressed_response_is_not_expanded() -> None:
    class Compressing(Member):
        async def respond(self, request: web.Request) -> web.Response:
            assert "Accept-Encoding" not in request.headers
            response = await super().respond(request)
            response.enable_compression(web.ContentCoding.gzip)
            return response

    async with watching(Compressing(status(2))) as watched:
        await watched.until(lambda: len(watched.phases) > 1)
    assert watched.phases[1] == (Phase.REJECTED, Cause.NOT_FOUND)
