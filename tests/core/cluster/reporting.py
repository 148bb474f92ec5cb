"""Helpers that simulate regular gateway reports from a cluster under write load."""

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.observation import STATUS_PERIOD_S, tick
from tests.support.reducer_driver import NS, THREE, ReducerDriver, latency, peer


def report(
    driver: ReducerDriver,
    leader: str = "node1",
    term: int = 1,
    *,
    lost: tuple[str, ...] = (),
    reporting: tuple[str, ...] = THREE,
    is_writing: bool = True,
) -> ClusterHealth:
    """Return the health after three more statuses from `reporting`. Nodes in `lost` do not respond to the leader."""
    since_s = driver.now_ns // NS
    commit = max((node.commit_index or 0 for node in driver.state.nodes.values()), default=0)
    for _number in range(3):
        driver.wait(STATUS_PERIOD_S - 1)
        commit += 5 * is_writing
        driver.beat(leader, term, commit, but=tuple(node for node in THREE if node not in reporting))
        if leader in reporting:
            last_contacts = {node: since_s if node in lost else driver.now_ns // NS for node in THREE if node != leader}
            contacts = [peer(node) | {"last_contact_unix": last_s} for node, last_s in last_contacts.items()]
            driver.frame(leader, "latency", latency(*contacts))
        driver.wait(1)
    return driver.state.health


def monitored_driver(*gateways: str) -> ReducerDriver:
    """Return a healthy cluster, with a connection to these gateways."""
    driver = ReducerDriver(*gateways)
    report(driver, reporting=gateways)
    return driver


def evaluated_state(driver: ReducerDriver) -> ClusterState:
    """Tick without advancing the clock, so that all reports are evaluated, and return the state."""
    driver.see(tick(driver.now_ns))
    return driver.state
