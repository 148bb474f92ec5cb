"""The parts of the example behind `make cluster`. `test_real_cluster.py` watches the whole of it in the window."""

import os
import re
import signal
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from helios_desktop.core.system.portable import IS_WINDOWS

pytestmark = pytest.mark.skipif(IS_WINDOWS, reason="the example uses POSIX signals")


@pytest.fixture
def example(monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.syspath_prepend(Path(__file__).parents[2] / "server/examples")
    return import_module("pysyncobj_cluster")


@pytest.fixture
def cluster(example: Any, tmp_path: Path) -> Any:
    return example.Cluster({example.free_addresses(1)[0]: "node1"}, 0, tmp_path, "secret")


@pytest.fixture
def node(example: Any, cluster: Any, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """A node whose Raft does not run."""
    configure = example.Cluster.configuration
    monkeypatch.setattr(example.Cluster, "configuration", lambda self, **more: configure(self, autoTick=False, **more))
    made = example.Node(cluster, *cluster.names, 2)
    yield made
    made.raft.destroy()


def test_node_publishes_its_candidacy_and_restores_its_snapshot(node: Any, tmp_path: Path) -> None:
    published: dict[str, Any] = {}
    node.gateway.publish = published.__setitem__
    node.state_changed(0, 1)
    assert published["state_change"] == {"old_state": "Follower", "new_state": "Candidate", "term": 1}
    path, raft_data = tmp_path / "snapshot", ((b"", 40, 3),)
    node.counter.set(7, _doApply=True)
    node.write_snapshot(path, raft_data)
    assert published["snapshot"].items() >= {"index": 40, "term": 3, "size_bytes": path.stat().st_size}.items()
    node.counter.set(0, _doApply=True)
    assert (node.read_snapshot(path), node.counter.get()) == (raft_data, 7)


def test_killed_node_is_reported_and_started_again_only_on_request(
    example: Any, cluster: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    def check() -> list[str]:
        supervisor.check()
        return re.findall(r"node1 (is process|has ended)", capsys.readouterr().out)

    supervisor, (address,) = example.Supervisor(cluster), cluster.names
    try:
        assert [check(), check()] == [["is process"], []]
        supervisor.request_start()
        assert check() == []
        os.kill(supervisor.running[address].pid, signal.SIGKILL)
        supervisor.running[address].join()
        assert [check(), check()] == [["has ended"], []]
        supervisor.request_start()
        assert (check(), supervisor.sessions[address]) == (["is process"], 2)
    finally:
        supervisor.kill_all()
    assert supervisor.running[address].exitcode == -signal.SIGKILL
