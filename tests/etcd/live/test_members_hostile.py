"""Tests that a malicious member list cannot trigger unlimited connections."""

from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.members import MemberFinder
from helios_desktop.etcd.live.responses import Member, MemberList
from helios_desktop.etcd.live.rpc.client import EtcdClient
from tests.support.etcd.hostile_member import RawRequest, healthy_response, serving


async def test_no_address_is_tried_beyond_the_limit() -> None:
    attempts: list[int] = []

    def respond(request: RawRequest) -> list[bytes]:
        attempts.append(request.member_id)
        return healthy_response(request)

    async with serving(respond, members=2) as ports:
        member = Member("1", "a", tuple(f"http://127.0.0.1:{port}" for port in ports))
        endpoint = Endpoint(parse_address("etcd://127.0.0.1:1"), Credentials())
        connector = Connector(endpoint)
        finder = MemberFinder(endpoint, connector, EtcdClient(endpoint, connector), iter([True, False]).__next__)
        await finder.find(MemberList(members=(member,)), "1", is_balancer=False)
    assert attempts == [1]
