"""Scripted connection check results for Connect dialog tests."""

from msgspec.structs import asdict

from helios_desktop.core.connection_check.cluster import ClusterCheck
from helios_desktop.core.connection_check.server import check_plan
from helios_desktop.core.sources.check_results import CheckResult, CheckStep, Outcome, failed
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import GATEWAY, MEMBER, Failure


def add_results(
    check: ClusterCheck, address: Address, until: CheckStep | None = None, failure: Failure | None = None
) -> None:
    """Add passing results for a server's steps, stopping with `failure` at step `until` if both are given."""
    for step in check_plan(address):
        if step is until and failure is not None:
            outcome = failed(failure, server=MEMBER if address.source else GATEWAY)
            check.add(address, CheckResult(address.name, step, took_s=0.1, **asdict(outcome)))
            return
        if step is not CheckStep.TLS or address.is_encrypted:
            check.add(address, CheckResult(address.name, step, Outcome.OK, 0.012, "It works."))


async def pass_all(check: ClusterCheck) -> None:
    """Add passing results for every step of every server."""
    for address in check.config.addresses:
        add_results(check, address)
