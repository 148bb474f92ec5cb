"""A monitor that begins with the logs of the time before it connected."""

import json
import sys
import time
from pathlib import Path

import pytest
from helios_desktop.etcd.logs.contents import contents_since
from helios_desktop.etcd.logs.parse.parser import parse_log
from msgspec.structs import replace
from tests.support.etcd.real_logs import real_lines, whole_history

from helios_desktop.core.cluster.incidents.rows import incident_rows
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.logged_past import with_logged_past
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.source import FilesError
from helios_desktop.etcd.live import node_log, past
from helios_desktop.etcd.live.routes import direct
from helios_protocol.timestamps import NS
from helios_system.tasks import Tasks
from tests.support.etcd.fake_cluster import FakeEtcdCluster, idle_cluster

CASE = "power-off-leader-slow-timeouts"
"""n2 is leader, and is powered off for a while."""
NAMES = {"n1": "a", "n2": "c", "n3": "b"}


def logged(since_ns: int, until_ns: int) -> list[Observation]:
    """Return the past by the logs as they were at `until_ns`. The live cluster has other names for the members."""
    files = [
        replace(
            file,
            lines=tuple(line for line in file.lines if line.at_ns <= until_ns),
            seconds=tuple((first, min(last, until_ns // NS)) for first, last in file.seconds if first * NS <= until_ns),
        )
        for name, lines in real_lines(CASE).items()
        for file in parse_log(name, lines)
    ]
    known = {member.member_id: NAMES[member.name] for member in whole_history(CASE).members}
    return list(contents_since(files, known, since_ns).observations)


def cluster_after(observations: list[Observation]) -> FakeEtcdCluster:
    cluster = idle_cluster(3)
    cluster.state = ClusterState()
    for observation in observations:
        cluster.see(observation)
    cluster.now_ns = cluster.state.now_ns
    for name in cluster.members:
        cluster.connect(name)
    return cluster


def incidents(cluster: FakeEtcdCluster) -> list[Incident]:
    return [row.incident for row in incident_rows(cluster.events, ())]


def stop_ns() -> tuple[int, int]:
    (fault,) = whole_history(CASE).faults
    assert fault.until_ns is not None
    return fault.since_ns, fault.until_ns


def test_incident_before_the_connection_is_over_and_has_the_live_names() -> None:
    cluster = cluster_after(logged(0, time.time_ns()))
    cluster.run(15)
    assert [(incident.cause, incident.nodes, incident.over_ns) for incident in incidents(cluster)] == [
        ("stopped", ("c",), stop_ns()[1])
    ]
    assert cluster.state.role_spans.keys() == cluster.state.members.keys() == {"a", "b", "c"}
    assert len(cluster.state.outages) == 1
    assert not cluster.state.has_hindsight


def test_incident_that_lasts_at_the_connection_continues() -> None:
    since_ns, until_ns = stop_ns()
    cluster = cluster_after(logged(0, until_ns - 5 * NS))
    cluster.fail("c")
    cluster.run(15)
    assert [(incident.nodes, incident.over_ns) for incident in incidents(cluster)] == [(("c",), None)]
    cluster.connect("c")
    cluster.run(45)
    (incident,) = incidents(cluster)
    assert abs(incident.since_ns - since_ns) < 2 * NS
    assert incident.until_ns is not None


def test_earlier_lines_give_only_the_leader() -> None:
    since_ns = stop_ns()[1] + 2 * NS
    cluster = cluster_after(logged(since_ns, time.time_ns()))
    assert not incidents(cluster)
    assert [(span.since_ns, span.elected_ns) for span in cluster.state.leaderships] == [(since_ns, None)]


def config_of(address: str) -> ClusterConfig:
    return ClusterConfig("test", parse_addresses(address), Credentials())


@pytest.mark.skipif(sys.platform != "linux", reason="members run on Linux")
async def test_log_of_a_member_that_is_down_is_read_without_secrets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lines = next(iter(real_lines(CASE).values()))
    request = {"msg": "apply request took too long", "took": "9s", "request": 'put:<key:"/a" value:"hunter2" >'}
    (tmp_path / "0.log").write_bytes(b"".join(lines) + json.dumps(json.loads(lines[-1]) | request).encode() + b"\n")
    monkeypatch.setattr(node_log, "LOG_FILES", (f"{tmp_path}/*.log",))
    monkeypatch.setattr(node_log, "LOG_UNITS", ("no-such-unit",))
    for module in (direct, past):
        monkeypatch.setattr(module, "has_log_here", lambda address: address.port == 1)
    sizes: list[int] = []
    tasks = Tasks()
    config = config_of("etcd://127.0.0.1:1,etcd://127.0.0.2:2")
    config = await with_logged_past(config, 0, tasks, lambda done, _total: sizes.append(done))
    await tasks.close()
    assert config.past is not None
    assert not any("hunter2" in observation.text for observation in config.past.observations)
    assert sizes[-1] > sum(map(len, lines))
    assert "No log of 127.0.0.2 was found" in config.remarks[-1]


@pytest.mark.parametrize("address", ["etcd://192.0.2.1:2379", "localhost:8080"])
async def test_source_without_logs_is_an_error_with_the_next_step(address: str) -> None:
    with pytest.raises(FilesError, match="Use ssh://HOST"):
        await with_logged_past(config_of(address), 0, Tasks(), lambda _done, _total: None)
