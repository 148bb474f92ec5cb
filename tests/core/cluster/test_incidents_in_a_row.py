"""A fault that comes soon after another one is not mistaken for it. The recordings are of a real etcd."""

import lzma
from pathlib import Path

import msgspec
import pytest

from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Cause, Observation, Phase
from tests.core.cluster.polled import PolledCluster


@pytest.mark.parametrize(
    ("name", "killed", "frozen"),
    [
        ("follower_killed_then_another_frozen", ("n1",), ("n2",)),
        ("leader_killed_then_two_frozen", ("n3",), ("n1", "n2")),
        ("two_killed_then_two_frozen", ("n1", "n3"), ("n2", "n3")),
    ],
)
def test_freeze_after_a_restart_is_an_incident_of_its_own(
    name: str, killed: tuple[str, ...], frozen: tuple[str, ...]
) -> None:
    data = lzma.decompress((Path(__file__).with_name("real_faults") / f"{name}.json.xz").read_bytes())
    state, resolved = ClusterState(), []
    for observation in msgspec.json.decode(data, type=list[Observation]):
        state, events = fold(state, observation)
        resolved += [one.body for one in events if isinstance(one.body, Incident) and one.body.until_ns is not None]
        assert not {"rolling_restart", "disk_hangs"} & {finding.cause for finding in state.health.findings}
    assert [(one.cause, one.nodes) for one in resolved] == [("stopped", killed), ("frozen", frozen)]
    assert all(one.severity >= Severity.WARNING for one in resolved)


@pytest.mark.parametrize(("down_s", "cause"), [(10, "rolling_restart"), (70, "stopped")])
def test_restart_continues_a_series_only_if_the_last_one_was_quick(down_s: int, cause: str) -> None:
    cluster = PolledCluster(calm_s=20)
    for node, seconds, started_s in (("b", down_s, 20 + down_s), ("c", 10, 60 + down_s)):
        cluster.change(node, responds=False)
        cluster.run(seconds)
        cluster.change(node, responds=True, started_s=started_s)
        cluster.run(30)
    cluster.run(150)
    assert cluster.incidents[0].cause == cause


@pytest.mark.parametrize(
    ("cause", "headline"),
    [
        (Cause.REFUSED, "Probably a rolling restart of b and c"),
        (Cause.TIMEOUT, "c is unreachable"),
        (Cause.SSH_UNREACHABLE, "c is unreachable"),
    ],
)
def test_member_that_loses_power_after_a_restart_is_no_rolling_restart(cause: Cause, headline: str) -> None:
    cluster = PolledCluster(calm_s=20)
    cluster.change("b", responds=False)
    cluster.run(10)
    cluster.change("b", responds=True, started_s=30)
    cluster.run(20)
    cluster.connect("c", Phase.BACKOFF, cause)
    cluster.run(15)
    assert cluster.state.health.headline == headline
