"""The monitor makes no false statements about real etcd during faults. Member logs are the ground truth."""

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Hashable, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Final

import pytest
import pytest_asyncio

from helios_desktop.core.cluster.state import assess
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.health import Health
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.tls import Tls
from helios_protocol.timestamps import NS
from tests.replays.simulation.actual import UNKNOWN
from tests.replays.simulation.run import statements as all_statements
from tests.support.etcd.cluster import Certificates, Cluster, EtcdError, EtcdMember
from tests.support.etcd.logs import was_right
from tests.support.etcd.network import DROPPED
from tests.support.programs import missing, skip_unless_ci
from tests.support.waiting import until

pytestmark = pytest.mark.real_server

BOUND_TICKS: Final = 5
"""Maximum detection delay. Measured in monitor ticks, which take longer than a second on a busy machine."""
QUESTIONS: Final = ("leader", "has_leader", "term", "tolerance", "reachability")


class Watch:
    """Records the monitor's statements about a cluster, for comparison with the ground truth."""

    def __init__(self, cluster: Cluster, monitor: Monitor) -> None:
        self._monitor = monitor
        self._cluster = cluster
        # The members themselves notice late what happened just before.
        self._ticks_s = [monitor.now_ns() / NS - BOUND_TICKS]
        self.not_logged: set[str] = set()
        """Questions that the member logs cannot answer."""
        self._stated: list[tuple[float, float, Mapping[str, Hashable]]] = []
        """Recorded statements, as (start of the tolerance window, time of the statements, answers by question)."""
        monitor.listen(self._on_observation)

    def _on_observation(self, observation: Observation, _events: object) -> None:
        now_s = self._monitor.now_ns() / NS
        if observation.kind is Kind.TICK:
            self._ticks_s.append(now_s)
        self._stated.append((self._ticks_s[-BOUND_TICKS:][0], now_s, self.statements()))

    @property
    def commit_index(self) -> int:
        """The highest commit index that a member reported."""
        return max(node.commit_index or 0 for node in self._monitor.state.nodes.values())

    @property
    def level(self) -> Health:
        """The health of the cluster."""
        return self._monitor.state.health.level

    @property
    def incidents(self) -> str:
        """The text of all open incidents."""
        return "; ".join(incident.text() for incident in self._monitor.state.open_incidents)

    def statements(self) -> dict[str, Hashable]:
        """Return the monitor's current statements, keyed by question."""
        claims = all_statements(assess(self._monitor.state))
        return {question: answer for question, answer in claims.items() if question.partition(" ")[0] in QUESTIONS}

    async def until_right(self, *unknown: str) -> None:
        """Wait until all statements match the ground truth. Questions in `unknown` may remain unanswered."""

        def is_right() -> bool:
            truth = self._cluster.read_truth()[-1]
            claims = self.statements()
            members = [question for question in claims if question.startswith("reachability")]
            return len(members) == len(self._cluster.members) and all(
                truth.is_right(question, answer) or (answer == UNKNOWN and question in unknown)
                for question, answer in claims.items()
            )

        await until(is_right)

    def false_statements(self) -> list[str]:
        """Return one line for each statement that was not true at any time within the bound."""
        truths = self._cluster.read_truth()
        start_s = self._stated[0][1]
        return [
            f"{at_s - start_s:.1f} s: {question} {answer}"
            for since_s, at_s, claims in self._stated
            for question, answer in claims.items()
            # The failure tolerance follows from a list of members that is up to five seconds old.
            if answer != UNKNOWN
            and question not in {"tolerance", *self.not_logged}
            and not was_right(truths, question, answer, since_s, at_s)
        ]


@asynccontextmanager
async def watched(
    cluster: Cluster, credentials: Credentials | None = None, files: Tls | None = None
) -> AsyncIterator[Watch]:
    """Monitor a cluster, discovering its members from one address. Fail if the monitor makes a false statement.

    On exit, all faults are repaired and the monitor must detect the recovery.
    """
    member = next(iter(cluster.members.values()))
    addresses = (parse_address(member.url.replace("http", "etcd")),)
    tls = files or Tls()
    monitor = Monitor(
        ClusterConfig("Test", addresses, credentials or Credentials(), tls=tls),
        now_ns=make_clock(),
        rng=random.Random(1),
    )
    watch = Watch(cluster, monitor)
    try:
        async with asyncio.TaskGroup() as group:
            running = group.create_task(monitor.run())
            await watch.until_right()
            yield watch
            await cluster.repair()
            await watch.until_right()
            running.cancel()
    finally:
        await cluster.repair()  # also after a failure, since the next test uses the same cluster
        # pytest shows this if the test fails.
        print(watch.statements(), monitor.state.health.text, watch.incidents, cluster.read_truth()[-1], sep="\n")
    assert watch.false_statements() == []


async def kill_leader(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    leader.kill()
    await cluster.wait_for_leader()
    await watch.until_right()


async def freeze_leader(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    leader.freeze()
    new = await cluster.wait_for_leader(leader)
    await watch.until_right()
    await until(lambda: f"{leader.name} is probably frozen; {new.name} took over" in watch.incidents)


async def freeze_leader_after_restart_of_follower(cluster: Cluster, watch: Watch) -> None:
    follower = await find_follower(cluster)
    follower.kill()
    await until(lambda: f"{follower.name} is probably down" in watch.incidents)
    await cluster.repair()
    await until(lambda: not watch.incidents)
    await freeze_leader(cluster, watch)


async def transfer_leadership(cluster: Cluster, _watch: Watch) -> None:
    await cluster.transfer_leadership(await cluster.wait_for_leader(), await find_follower(cluster))


async def lose_quorum(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    for member in cluster.members.values():
        if member is not leader:
            member.kill()
    await until(lambda: cluster.read_truth()[-1].leader is None)
    # The other two could also have a quorum, and refuse only the monitor.
    await watch.until_right("leader", "has_leader", "term", "tolerance", f"reachability {leader.name}")
    await until(lambda: watch.level is Health.CRITICAL)


async def fill_quota(cluster: Cluster, watch: Watch) -> None:
    await cluster.fill_quota()
    await watch.until_right()
    await cluster.free_quota()


async def replace_member_with_empty_disk(cluster: Cluster, watch: Watch) -> None:
    old_member = await find_follower(cluster)
    old_member.kill()
    old_member.erase_disk()
    # It crashes if it gets a heartbeat before the first entries.
    cluster.restart(old_member)
    await watch.until_right()
    await cluster.remove_member(old_member)
    learner = await cluster.add_learner(f"{old_member.name}new", old_member)
    cluster.restart(learner)
    await cluster.wait_until_ready(learner)
    await watch.until_right()
    await cluster.promote(learner)


async def drop_messages_of_follower(cluster: Cluster, watch: Watch) -> None:
    follower = await find_follower(cluster)
    cluster.delay_sent(follower, DROPPED)
    cluster.delay_received(follower, DROPPED)
    await until(lambda: follower.name not in cluster.read_truth()[-1].followers)
    await watch.until_right()


async def drop_responses_of_follower(cluster: Cluster, watch: Watch) -> None:
    follower = await find_follower(cluster)
    cluster.delay_sent(follower, DROPPED)
    watch.not_logged.add(f"reachability {follower.name}")
    await until(lambda: f"{follower.name} is running, but not taking part" in watch.incidents)


async def drop_messages_to_leader(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    cluster.delay_received(leader, DROPPED)
    await cluster.wait_for_leader(leader)
    await watch.until_right()


async def delay_messages_of_leader(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    cluster.delay_sent(leader, 0.1)
    cluster.delay_received(leader, 0.1)
    await write_until_noticed(cluster, watch)


async def slow_disk_of_leader(cluster: Cluster, watch: Watch) -> None:
    leader = await cluster.wait_for_leader()
    # Meanwhile, it sends no heartbeats and no responses, which no member logs.
    watch.not_logged.add(f"reachability {leader.name}")
    await slow_disk(leader, 3)
    await write(cluster)
    await cluster.wait_for_leader(leader)
    await watch.until_right()


async def slow_disk_of_follower(cluster: Cluster, watch: Watch) -> None:
    await slow_disk(await find_follower(cluster), 0.5)
    await write_until_noticed(cluster, watch)


async def find_follower(cluster: Cluster) -> EtcdMember:
    leader = await cluster.wait_for_leader()
    return next(member for member in cluster.members.values() if member is not leader)


async def slow_disk(member: EtcdMember, delay_s: float) -> None:
    """Delay the member's disk writes. Skip the test if the system does not allow it."""
    try:
        await member.slow_disk(delay_s)
    except FileNotFoundError:
        skip_unless_ci(missing("strace"))
    except OSError as error:
        skip_unless_ci(f"a slow disk needs strace, which must be allowed to attach to a process: {error}")


async def write_until_noticed(cluster: Cluster, watch: Watch) -> None:
    """Write until the monitor has seen five more entries in the log."""
    before = watch.commit_index
    while watch.commit_index < before + 5:
        await write(cluster)


async def write(cluster: Cluster) -> None:
    """Write a value. Writes are rejected during elections, which machine load alone can trigger."""
    with suppress(EtcdError):
        await cluster.write()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def cluster(tmp_path_factory: pytest.TempPathFactory, etcd_version: str) -> AsyncIterator[Cluster]:
    """A cluster shared by all fault tests, since each test repairs its fault."""
    cluster = Cluster(tmp_path_factory.mktemp("cluster"), options=["--quota-backend-bytes=2000000"])
    try:
        await cluster.start()
        yield cluster
    finally:
        await cluster.close()


@pytest.mark.asyncio(loop_scope="module")
@pytest.mark.parametrize(
    "fault",
    [
        kill_leader,
        freeze_leader,
        freeze_leader_after_restart_of_follower,
        transfer_leadership,
        lose_quorum,
        fill_quota,
        replace_member_with_empty_disk,
        drop_messages_of_follower,
        drop_responses_of_follower,
        drop_messages_to_leader,
        delay_messages_of_leader,
        slow_disk_of_leader,
        slow_disk_of_follower,
    ],
)
async def test_leader_term_and_reachability_are_never_false(
    fault: Callable[[Cluster, Watch], Awaitable[None]], cluster: Cluster
) -> None:
    async with watched(cluster) as watch:
        await fault(cluster, watch)


async def test_client_certificate_and_login_are_accepted(
    create_cluster: Callable[..., Cluster], certificates: Certificates
) -> None:
    cluster = create_cluster(size=1, certificates=certificates)
    await cluster.start()
    await cluster.enable_users("secret")
    files = Tls(str(certificates.ca), str(certificates.client), str(certificates.client_key))
    async with watched(cluster, Credentials("root", "secret"), files):
        pass
