"""Commands started during a real etcd outage keep running and report the cluster's state."""

import asyncio
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.e2e.conftest import Shell, given_time
from tests.support.etcd.cluster import Cluster, free_port
from tests.support.waiting import until

pytestmark = pytest.mark.real_server


def read_until(process: subprocess.Popen[str], wanted: str) -> str:
    """Return the output up to the line containing `wanted`. Fail if the process exits first."""
    assert process.stdout is not None
    text = ""
    for line in process.stdout:
        text += line
        if wanted in line:
            return text
    pytest.fail(text + process.communicate()[1])


async def test_remembers_members_and_reports_lost_quorum(
    create_cluster: Callable[..., Cluster], shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "QT_QPA_PLATFORM"):
        monkeypatch.delenv(name, raising=False)
    cluster = create_cluster()
    metrics_port = free_port()
    first, *others = cluster.members.values()
    first.options = [f"--listen-metrics-urls=http://127.0.0.1:{metrics_port}"]
    await cluster.start()

    async def shown(wanted: str, *options: str, then: Callable[[], bool] = lambda: True) -> str:
        with shell.start(first.url.replace("http", "etcd"), *options) as process:
            try:
                text = await asyncio.to_thread(read_until, process, wanted)
                await until(then)
                return text
            finally:
                process.terminate()

    def are_saved() -> bool:
        return any(all(f":{other.port}" in path.read_text() for other in others) for path in shell.home.rglob("*.json"))

    await shown("Healthy", then=are_saved)
    first.kill()
    await shown("n1 is probably down")
    for member in others:
        member.kill()
    cluster.restart(first)
    advice = "serves metrics, but no status: it is probably waiting for a quorum"
    metrics = f"--metrics-port={metrics_port}"

    # With a history, the headline continues the last run, and the advice is a diagnostic.
    with shell.start(first.url.replace("http", "etcd"), metrics) as process:
        try:
            assert await asyncio.to_thread(any, (advice in line for line in process.stderr or ()))
        finally:
            process.terminate()

    for journal in shell.home.rglob("*.journal*"):
        journal.unlink()
    assert "firewall" not in await shown(advice, metrics)


def test_record_keeps_the_file_of_an_outage_and_exits_with_3(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path / "outage.helios"
    command = "record", f"etcd://127.0.0.1:{free_port()}", "--out", str(path), "--force", "--for"
    advice = (
        "Check the port, and that the member is running. If the port is a tunnel, check both of its ends. Still trying."
    )
    done = given_time(lambda seconds: shell.run(*command, f"{seconds:g}"), lambda done: advice in done.stderr, 1)
    assert advice in done.stderr
    assert done.returncode == 3
    assert "refused" in shell.run("tail", str(path)).stdout.lower()
