"""At which address the members of a list are watched."""

import pytest

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Phase
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.etcd.live.rpc.calls import Call
from helios_system.tasks import in_background
from tests.support.etcd.fake_member import FakeMember, status_of, watching
from tests.support.monitors import live_monitor
from tests.support.waiting import until

pytestmark = pytest.mark.usefixtures("short_periods")
CLOSED = "http://127.0.0.1:1"


@pytest.mark.slow
async def test_url_that_leads_to_the_member_is_chosen() -> None:
    first = FakeMember()
    async with FakeMember(number=2).serving() as second, FakeMember(number=7).serving() as stranger:
        first.members = {2: [CLOSED, stranger.url, second.url]}
        async with watching(first) as watched:
            await watched.until(lambda: watched.found)
    assert watched.found["n2"].port == second.port


async def test_url_that_several_members_advertise_is_not_used_for_one_that_is_down() -> None:
    first = FakeMember()
    first.members = {2: [CLOSED, "http://127.0.0.1:2"], 3: [CLOSED, "http://127.0.0.1:3"]}
    async with watching(first) as watched:
        await watched.until(lambda: watched.found)
    assert {name: address.port for name, address in watched.found.items()} == {"n1": first.port, "n2": 2, "n3": 3}


@pytest.mark.slow
async def test_through_a_tunnel_no_other_member_is_watched() -> None:
    first = FakeMember()
    first.urls = [CLOSED]
    first.members = {2: ["http://127.0.0.1:2"]}
    async with watching(first) as watched:
        await watched.more_statuses(10)
    assert watched.found == {}


@pytest.mark.slow
async def test_local_server_at_the_address_of_a_tunnelled_member_gets_no_password() -> None:
    first = FakeMember()
    async with FakeMember(number=7).serving() as stranger:
        first.urls = [stranger.url]
        stranger.has_users = True
        async with watching(first, Credentials("root", "secret")) as watched:
            await watched.until(lambda: stranger.calls)
            await watched.more_statuses(10)
    assert stranger.count(Call.LOGIN) == 0


@pytest.mark.slow
async def test_members_are_watched_if_only_the_first_advertises_a_wrong_url() -> None:
    first = FakeMember()
    async with FakeMember(number=2).serving() as second:
        first.urls = [CLOSED]
        first.members = {2: [second.url]}
        async with watching(first) as watched:
            await watched.until(lambda: watched.found)
    assert watched.found["n2"].port == second.port


@pytest.mark.slow
async def test_member_that_is_down_at_first_is_named_and_later_watched_at_its_new_address() -> None:
    first = FakeMember()
    first.members = {2: ["http://127.0.0.1:2", CLOSED], 3: ["http://127.0.0.1:2"]}
    async with first.serving(), FakeMember(number=2).serving() as second:
        config = ClusterConfig("Test", (first.endpoint().address,), Credentials())
        monitor = live_monitor(config)

        def phases() -> dict[str, Phase]:
            return {item.name: item.connection.phase for item in monitor.state.observers.values() if item.node == "n2"}

        async with in_background(monitor.run(), "monitor"):
            await until(lambda: phases() == {"127.0.0.1:1": Phase.BACKOFF})
            first.members[2], first.statuses = [second.url], [status_of(1, index=6)]
            await until(lambda: phases() == {"127.0.0.1:1": Phase.CLOSED, f"127.0.0.1:{second.port}": Phase.LIVE})
