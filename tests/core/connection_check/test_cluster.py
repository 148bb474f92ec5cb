"""A cluster-wide connection check sends a rejected password only once."""

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from tests.support.go_gateway.gateway import FakeGoGateway


async def test_a_refused_password_goes_to_no_other_server() -> None:
    async with FakeGoGateway() as first, FakeGoGateway() as second:
        down, *addresses = parse_addresses(f"127.0.0.1:1 {first.url} {second.url}")
        check = ClusterCheck(ClusterConfig("", (down, *addresses), Credentials("admin", "wrong")))
        await check.run()
    assert [failure.cause for failure in check.failures.values()] == [Cause.BAD_CREDENTIALS, Cause.REFUSED]
    assert check.results[addresses[1]] == []
    assert not check.should_monitor
