"""Members whose status needs a token that they cannot issue: voters without a quorum, and learners."""

import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace

import pytest
from grpclib.const import Status
from grpclib.exceptions import GRPCError

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.connection_check.steps import prepare_steps
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.model.observation import Cause, Diagnosis, Phase
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.check_results import CheckStep
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.live import connector
from helios_desktop.etcd.live.responses import LEADERLESS
from helios_desktop.etcd.live.rpc import client as client_module
from helios_desktop.etcd.live.rpc.calls import Call
from helios_system.tasks import in_background
from tests.support.etcd.fake_member import (
    LOGIN_TIMED_OUT,
    TOKEN,
    FakeMember,
    client_of,
    serve_and_monitor,
    status_of,
)
from tests.support.monitors import live_monitor
from tests.support.waiting import until

pytestmark = pytest.mark.usefixtures("short_periods")
ROOT = Credentials("root", "secret")
WRONG_PASSWORD = GRPCError(Status.UNKNOWN, "etcdserver: authentication failed, invalid user ID or password")


def voter(number: int = 1, *, has_leader: bool = True) -> FakeMember:
    member = FakeMember(status_of(1, member=number), number=number)
    member.has_users = True
    member.has_leader = has_leader
    return member


def learner() -> FakeMember:
    member = FakeMember({**status_of(1, member=2), "isLearner": True}, number=2)
    member.has_users = True
    member.is_learner = True
    return member


async def voters_token() -> str:
    return TOKEN


@asynccontextmanager
async def monitor_of(*members: FakeMember) -> AsyncIterator[Monitor]:
    """Serve the members, and monitor all their addresses. Only the last one's metrics are found."""
    async with AsyncExitStack() as stack:
        for member in members:
            await stack.enter_async_context(member.serving())
        for member in members:
            member.members = {other.number: [other.url] for other in members}
        addresses = tuple(member.endpoint().address for member in members)
        monitor = live_monitor(ClusterConfig("Test", addresses, ROOT, metrics_port=members[-1].metrics_port))
        async with in_background(monitor.run(), "monitor"):
            yield monitor


def roles(monitor: Monitor) -> dict[str | None, Role]:
    reports = (observer.report for observer in monitor.state.observers.values())
    return {report.node: report.role.value for report in reports if report.role is not None}


async def test_leaderless_member_is_monitored_without_a_login() -> None:
    member = voter(has_leader=False)

    async with serve_and_monitor(member, ROOT) as probe:
        await probe.until(lambda: sum(item.source == LEADERLESS for item in probe.observations) >= 2)

    assert [phase for phase, _cause in probe.phases][:2] == [Phase.CONNECTING, Phase.LIVE]
    assert probe.state.health.members["1"].role is Role.CANDIDATE
    assert member.count(Call.LOGIN) == 0


@pytest.mark.slow
async def test_member_gets_its_name_when_the_quorum_returns() -> None:
    member = voter(2, has_leader=False)
    member.members = {1: []}

    async with serve_and_monitor(member, ROOT) as probe:
        await probe.until(lambda: any(item.source == LEADERLESS for item in probe.observations))
        member.has_leader = True
        await probe.more_statuses()

    assert list(probe.state.members) == ["n1", "n2"]
    assert not probe.state.changes
    assert member.count(Call.LOGIN) == 1


@pytest.mark.parametrize("has_metrics", [False, True], ids=["no metrics", "metrics show a leader"])
async def test_unconfirmed_loss_is_a_probable_lack_of_quorum(has_metrics: bool) -> None:
    member = voter(has_leader=has_metrics)
    member.login = LOGIN_TIMED_OUT
    if not has_metrics:
        member.metrics = ""

    async with serve_and_monitor(member, ROOT) as probe:
        await probe.until(lambda: (Phase.BACKOFF, Cause.SERVER_ERROR) in probe.phases)
        state = probe.state

    [observer] = state.observers.values()
    assert "The member probably has no quorum: its status needs a login" in state.health.detail
    assert observer.connection.detail == "the member probably has no quorum"


async def test_login_that_timed_out_is_repeated_after_an_election() -> None:
    member = voter()
    member.login = LOGIN_TIMED_OUT

    async with member.serving(), client_of(member.endpoint(ROOT)) as client:
        for has_leader in (True, True, False):
            member.has_leader = has_leader
            with pytest.raises(CallError) as error:
                await client.read(Call.STATUS)
            assert error.value.failure.diagnosis is Diagnosis.LOGIN_NEEDS_QUORUM
        member.has_leader = True
        member.login = {"token": TOKEN}
        await client.read(Call.STATUS)

    assert member.count(Call.LOGIN) == 2


@pytest.mark.slow
async def test_check_claims_no_member_count_without_a_quorum() -> None:
    async with (
        voter(has_leader=False).serving() as member,
        prepare_steps(member.endpoint(ROOT), time.time_ns, watch_s=0, status_s=60) as steps,
    ):
        status = await steps[CheckStep.MEMBER_STATUS]()
        members = await steps[CheckStep.MEMBERS]()

    assert status.text == "1 has no leader."
    assert members.text == "1 does not list the other members."


@pytest.mark.slow
async def test_leaderless_member_is_named_from_a_peers_list() -> None:
    async with monitor_of(voter(1), voter(2, has_leader=False)) as monitor:
        await until(lambda: roles(monitor) == {"n1": Role.LEADER, "n2": Role.CANDIDATE})
        await until(lambda: list(monitor.state.members) == ["n1", "n2"])

    assert not any(observer.report.hides_members for observer in monitor.state.observers.values())


@pytest.mark.slow
async def test_learner_gets_a_voters_token_and_no_password() -> None:
    member = learner()

    async with monitor_of(voter(), member) as monitor:
        await until(lambda: roles(monitor).get("n2") is Role.LEARNER)

    assert member.tokens == {TOKEN}
    assert member.count(Call.LOGIN) == 0


@pytest.mark.slow
async def test_token_stays_in_its_cluster() -> None:
    member = learner()

    async with monitor_of(voter()) as first:
        await until(lambda: roles(first))
        async with monitor_of(member) as second:
            await until(lambda: member.count(Call.STATUS) >= 3)
            detail = second.state.health.detail

    assert "This learner needs a token from a voter" in detail
    assert not member.tokens


@pytest.mark.slow
async def test_learner_does_not_repeat_a_refused_password(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_module, "LOGIN_PAUSE_S", 0)
    monkeypatch.setattr(client_module, "RENEWAL_PAUSE_S", 0)
    leader = voter()
    member = learner()
    member.has_users = False

    async with monitor_of(leader, member) as monitor:
        await until(lambda: len(roles(monitor)) == 2)
        leader.login = WRONG_PASSWORD
        member.has_users = True
        polls = member.count(Call.STATUS)
        await until(lambda: member.count(Call.STATUS) >= polls + 10)

    assert leader.count(Call.LOGIN) == 2


@pytest.mark.parametrize("obstacle", ["none", "plain text", "no credentials", "other cluster"])
async def test_token_only_goes_where_the_password_may(obstacle: str, monkeypatch: pytest.MonkeyPatch) -> None:
    async def refuse() -> None:
        raise CallError(Failure(Cause.OTHER_CLUSTER))

    monkeypatch.setattr(connector, "_stays_on_this_machine", lambda *_arguments: obstacle != "plain text")
    credentials = replace(ROOT, username="") if obstacle == "no credentials" else ROOT

    async with learner().serving() as member, client_of(member.endpoint(credentials)) as client:
        client.ask_voter = voters_token
        client.before_login = refuse if obstacle == "other cluster" else None
        with suppress(CallError):
            await client.read(Call.STATUS)

    assert member.tokens == ({TOKEN} if obstacle == "none" else set())
