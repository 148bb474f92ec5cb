"""Connection tests with given results, for the Connect dialog."""

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.monitor.cluster_check import ClusterCheck
from helios_desktop.core.monitor.connection_check import check_plan
from helios_desktop.core.sources.check_results import CheckResult, CheckStep, Outcome, failed
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import MEMBER, SERVER, Failure


def add_results(
    check: ClusterCheck, address: Address, until: CheckStep | None = None, cause: Cause = Cause.NONE, detail: str = ""
) -> None:
    """Let the steps of a server pass, up to the one that fails for this cause."""
    for step in check_plan(address):
        if step is until:
            found = failed(Failure(cause, detail), server=MEMBER if address.source else SERVER)
            check.add(address, CheckResult(address.name, step, found.outcome, 0.1, found.text, found.advice, cause))
            return
        if step is not CheckStep.TLS or address.is_encrypted:
            check.add(address, CheckResult(address.name, step, Outcome.OK, 0.012, "It works."))


async def pass_all(check: ClusterCheck) -> None:
    """Let all steps of all servers pass."""
    for address in check.config.addresses:
        add_results(check, address)
