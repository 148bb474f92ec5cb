"""At which address the members of a list are watched."""

import pytest

from tests.core.sources.etcd.fake_member import FakeMember, watching

pytestmark = pytest.mark.usefixtures("short_periods")
CLOSED = "http://127.0.0.1:1"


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


async def test_through_a_tunnel_no_other_member_is_watched() -> None:
    first = FakeMember()
    first.urls, first.members = [CLOSED], {2: ["http://127.0.0.1:2"]}
    async with watching(first) as watched:
        await watched.more_statuses(10)
    assert watched.found == {}


async def test_members_are_watched_if_only_the_first_advertises_a_wrong_url() -> None:
    first = FakeMember()
    async with FakeMember(number=2).serving() as second:
        first.urls, first.members = [CLOSED], {2: [second.url]}
        async with watching(first) as watched:
            await watched.until(lambda: watched.found)
    assert watched.found["n2"].port == second.port
