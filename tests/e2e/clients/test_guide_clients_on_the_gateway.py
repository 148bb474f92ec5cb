"""Run the example clients from the Helios protocol docs, unmodified, against `helios-gateway --port 8080`.

Those docs are not in the repository: set HELIOS_GUIDE to their path. Without it, these tests are skipped,
even in CI. They need port 8080. `test_own_*.py` use equivalent clients and always run.
"""

import asyncio
import os
import re
import signal
import socket
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest
from filelock import FileLock

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.poll_rate import Throttle
from helios_desktop.service.recorder.observed_cluster import ObservedCluster
from helios_gateway.accounts.accounts import DEMO_ACCOUNTS
from helios_gateway.admission.limits import Limits
from helios_gateway.gateway import Gateway, GatewayOptions
from tests.e2e.etcd.conftest import create_cluster, etcd_version
from tests.support.etcd.cluster import Cluster
from tests.support.programs import needs, skip_unless_ci
from tests.support.settings import settings_in
from tests.support.waiting import until

__all__ = ["create_cluster", "etcd_version"]

GUIDE = os.environ.get("HELIOS_GUIDE", "")
PORT = 8080
LOCK = Path(tempfile.gettempdir()) / "helios-port-8080.lock"
WEBSOCAT = """#!{python}
import sys
import tempfile
from websockets.sync.client import connect
with connect(sys.argv[1]) as socket:
    for message in socket:
        print(message, flush=True)
"""

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not GUIDE, reason="HELIOS_GUIDE is not set; see CONTRIBUTING.md")]


def from_guide(title: str, language: str) -> str:
    """Return the first code block in that language below the heading, exactly as printed."""
    after = Path(GUIDE).read_text(encoding="utf-8").split(f"### {title}\n", 1)[1]
    block = re.search(rf"```{language}\n(.*?)```", after, re.DOTALL)
    assert block is not None
    return block[1]


@pytest.fixture
def port_8080() -> Iterator[None]:
    """Reserve the port, because other processes may run this test at the same time."""
    with FileLock(LOCK):
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", PORT))
                probe.listen()
            except OSError:
                skip_unless_ci("port 8080, which the guide's clients name, is taken")
        yield


@asynccontextmanager
async def running(*command: str | Path, **options: object) -> AsyncIterator[asyncio.subprocess.Process]:
    """Run a client and kill it at the end, since the documented ones never exit."""
    process = await asyncio.create_subprocess_exec(
        *command,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        start_new_session=True,
        **options,
    )
    try:
        yield process
    finally:
        with suppress(ProcessLookupError):
            # Kill the process group, because a shell runs a pipeline.
            os.killpg(process.pid, signal.SIGKILL)
        await process.communicate()


async def until_printed(process: asyncio.subprocess.Process, *wanted: str) -> list[str]:
    """Read output lines until every string in `wanted` has appeared."""
    assert process.stdout is not None
    lines: list[str] = []
    missing = set(wanted)
    async with asyncio.timeout(180):
        while missing:
            line = (await process.stdout.readline()).decode()
            assert line, f"it ended: {lines}"
            lines.append(line)
            missing -= {text for text in missing if text in line}
    return lines


@pytest.mark.usefixtures("port_8080")
async def test_the_python_client_works_as_printed(serve_at: object, tmp_path: Path) -> None:
    script = tmp_path / "guide.py"
    script.write_text(from_guide("Python Client", "python"))
    async with serve_at(PORT), running(sys.executable, "-u", script) as client:
        lines = await until_printed(client, "Type: status,", "Type: latency,")
    assert lines[0] == "Connected to WebSocket\n"
    assert "'node_id': 'node1'" in "".join(lines)


@pytest.mark.usefixtures("port_8080")
async def test_the_javascript_client_works_as_printed(serve_at: object, node: Path, tmp_path: Path) -> None:
    script = tmp_path / "guide.mjs"
    script.write_text(from_guide("JavaScript Client", "javascript"))
    async with (
        serve_at(PORT),
        running(node, script) as client,
    ):
        lines = await until_printed(client, "Received: status", "Received: latency")
    assert "WebSocket connected\n" in lines


@pytest.mark.usefixtures("port_8080")
@needs("curl", "jq")
async def test_the_bash_client_works_as_printed(serve_at: object, tmp_path: Path) -> None:
    shim = tmp_path / "websocat"
    shim.write_text(WEBSOCAT.format(python=sys.executable))
    shim.chmod(0o755)
    script = tmp_path / "guide.sh"
    script.write_text(from_guide("Monitoring Script", "bash"))
    env = {"PATH": f"{tmp_path}:/usr/local/bin:/usr/bin:/bin"}
    async with serve_at(PORT), running("/bin/bash", script, env=env) as client:
        lines = await until_printed(client, '"type":"status"', '"type":"latency"')
    assert lines[0] == "Connecting to WebSocket...\n"


@pytest.mark.real_server
@pytest.mark.usefixtures("port_8080")
async def test_both_clients_survive_etcd_leader_kill(
    create_cluster: Callable[..., Cluster], node: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    (tmp_path / "guide.py").write_text(from_guide("Python Client", "python"))
    (tmp_path / "guide.mjs").write_text(from_guide("JavaScript Client", "javascript"))
    etcd = create_cluster(options=["--snapshot-count=5"])
    await etcd.start()
    addresses = tuple(parse_address(f"etcd://127.0.0.1:{member.port}") for member in etcd.members.values())
    cluster = ObservedCluster(ClusterConfig("orders", addresses, Credentials()), settings_in(tmp_path), Throttle())
    gateway = Gateway({"orders": cluster}, GatewayOptions(DEMO_ACCOUNTS, port=PORT, limits=Limits(uptime_s=0.5)))
    async with (
        gateway.serving(),
        running(sys.executable, "-u", tmp_path / "guide.py") as python,
        running(node, tmp_path / "guide.mjs") as javascript,
    ):
        old = await etcd.wait_for_leader()
        await until(lambda: cluster.main_node() == old.name)
        for client in (python, javascript):
            await until_printed(client, "uptime", "status_request")
        old.kill()
        new = await etcd.wait_for_leader(old)
        await until_printed(python, "Type: state_change", "'new_state': 'Leader'", f"'leader': '{new.name}'")
        await until_printed(javascript, "Received: state_change", "new_state: 'Leader'", f"leader: '{new.name}'")
        for _number in range(10):
            await etcd.write()
        await until_printed(javascript, "Received: snapshot", "wal_fsync", "Received: uptime")
        lines = await until_printed(python, "Type: snapshot", "wal_fsync", "Type: uptime")
    snapshot = next(line for line in lines if line.startswith("Type: snapshot"))
    assert re.search(r"'index': [1-9].*'term': [1-9].*'size_bytes': [1-9].*'duration_ms': [0-9.]*[1-9]", snapshot)
