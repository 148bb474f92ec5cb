"""Follows docs/how-to/alerts.md with real servers, kills a leader and the recorder, and times it.

The files are those of the page. Only paths, host names and ports are replaced.
"""

import asyncio
import json
import os
import re
import secrets
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from contextlib import AsyncExitStack
from functools import partial
from pathlib import Path
from typing import Final

import aiohttp
import trustme
from aiohttp import web
from aiohttp.test_utils import TestServer

from helios_desktop.plugins import register_plugins
from tests.e2e.etcd.cluster import ETCD, Cluster, free_port, until
from tests.e2e.etcd.test_recorder import add_account, environment_in
from tests.programs import find_server

ROOT: Final = Path(__file__).parents[2]
PROMETHEUS: Final = find_server("prometheus", "prometheus")
ALERTMANAGER: Final = find_server("prometheus", "prometheus-alertmanager")
LIMIT_S: Final = 180


class AlertReceiver:
    """Stands in for the pager, the phone and the dead man's switch. It keeps one line per thing that arrives."""

    def __init__(self) -> None:
        self.lines: list[str] = []
        app = web.Application()
        app.router.add_post("/{name}", self._receive)
        self.server = TestServer(app)

    async def _receive(self, request: web.Request) -> web.Response:
        name, text = request.match_info["name"], await request.text()
        if name == "alertmanager":
            alerts = json.loads(text)["alerts"]
            self.lines += (f"{name}: {one['status']} {one['labels']['alertname']} {one['labels']}" for one in alerts)
        else:
            self.lines.append(f"{name}: {text}")
        return web.Response()

    async def expect(self, what: str, *beginnings: str) -> None:
        """Print how long it takes from now until a line with each beginning arrives. Raises `TimeoutError`."""
        print(what, flush=True)
        self.lines.clear()
        started_s = time.monotonic()

        def find(beginning: str) -> str:
            return next((line for line in self.lines if line.startswith(beginning)), "")

        async def wait(beginning: str) -> None:
            await until(lambda: bool(find(beginning)))
            print(f"  {time.monotonic() - started_s:5.1f} s  {find(beginning)}", flush=True)

        await asyncio.wait_for(asyncio.gather(*map(wait, beginnings)), LIMIT_S)


def write_files(folder: Path, replacements: Mapping[str, str]) -> None:
    """Write the files of the page, and those that it says to create or copy."""
    page = (ROOT / "docs/how-to/alerts.md").read_text("utf-8")
    for path, block in re.findall(r"```\w+\n# (/etc/\S+)\n(.*?)```", page, re.DOTALL):
        text = re.sub(r"/etc/(prometheus|helios-desktop)", str(folder), block)
        for old, new in replacements.items():
            text = text.replace(old, new)
        (folder / Path(path).name).write_text(text, "utf-8")
    shutil.copy(ROOT / "packaging" / "prometheus" / "helios-rules.yml", folder)
    (folder / "metrics-token").write_text(f"{secrets.token_hex(32)}\n")
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "recorder.crt")
    authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path(folder / "gateway.pem")
    with (folder / "helios-gateway.toml").open("a") as file:
        file.write(f'[tls]\ncertificate = "{folder}/gateway.pem"\nkey = "{folder}/gateway.pem"\n')


async def is_scraped_as_healthy(port: int) -> bool:
    """Return whether Prometheus knows that the cluster is healthy."""
    query = {"query": 'helios_cluster_health{state="healthy"} == 1'}
    try:
        async with aiohttp.request("GET", f"http://127.0.0.1:{port}/api/v1/query", params=query) as response:
            return bool((await response.json())["data"]["result"])
    except aiohttp.ClientError:
        return False


def alertmanager_command() -> list[str]:
    """Debian's build reads its templates only from /usr/share, so an unpacked one gets a mount namespace."""
    if Path("/usr/share/prometheus/alertmanager").is_dir():
        return [ALERTMANAGER]
    share, script = Path(ALERTMANAGER).parents[1] / "share", 'mount --bind "$0" /usr/share && exec "$@"'
    return ["unshare", "--map-root-user", "--mount", "sh", "-c", script, str(share), ALERTMANAGER]


def start(stack: AsyncExitStack, home: Path, *command: str) -> subprocess.Popen[bytes]:
    """Start a program, which ends with the stack."""
    environment = {**environment_in(home), "no_proxy": "*"}
    process = stack.enter_context(subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL))
    stack.callback(process.kill)
    return process


async def prove(home: Path) -> None:
    """Run the proof. Raises `TimeoutError` if an alert does not arrive."""
    folder = home / ".config" / "helios-desktop"
    folder.mkdir(parents=True)
    receiver, cluster = AlertReceiver(), Cluster(home)
    gateway_port, prometheus_port, alertmanager_port = free_port(), free_port(), free_port()
    async with receiver.server, AsyncExitStack() as stack:
        stack.push_async_callback(cluster.close)
        await cluster.start()
        replacements = {
            "recorder.example:8443": f"127.0.0.1:{gateway_port}",
            "localhost:9093": f"127.0.0.1:{alertmanager_port}",
            "https://pager.example/KEY": str(receiver.server.make_url("/alertmanager")),
            "https://ntfy.sh/TOPIC": str(receiver.server.make_url("/command")),
            "https://hc-ping.com/KEY": str(receiver.server.make_url("/heartbeat")),
        }
        write_files(folder, replacements)
        add_account(home)
        run = partial(start, stack, home)
        source = "etcd://" + ",".join(member.url.removeprefix("http://") for member in cluster.members.values())
        options = f"--config={folder}/helios-gateway.toml", f"--cluster={source}", f"--port={gateway_port}"
        gateway = run(sys.executable, "-m", "helios_gateway", *options)
        await receiver.expect("The gateway is started.", "heartbeat")
        run(
            *alertmanager_command(),
            f"--config.file={folder}/alertmanager.yml",
            f"--storage.path={home}/alertmanager",
            f"--web.listen-address=127.0.0.1:{alertmanager_port}",
            "--cluster.listen-address=",
            "--log.level=warn",
        )
        run(
            PROMETHEUS,
            f"--config.file={folder}/prometheus.yml",
            f"--storage.tsdb.path={home}/prometheus",
            f"--web.listen-address=127.0.0.1:{prometheus_port}",
            "--log.level=warn",
        )
        await asyncio.wait_for(until(partial(is_scraped_as_healthy, prometheus_port)), LIMIT_S)
        leader = await cluster.wait_for_leader()
        leader.kill()
        await receiver.expect("The leader is killed.", "command: Warning", "alertmanager: firing HeliosIncident")
        cluster.restart(leader)
        await receiver.expect("It is started again.", "command: Resolved", "alertmanager: resolved HeliosIncident")
        gateway.kill()
        await receiver.expect("The gateway is killed.", "alertmanager: firing HeliosGatewayDown")


def main() -> None:
    """Run the proof in a temporary folder."""
    if not (ETCD and PROMETHEUS and ALERTMANAGER):
        sys.exit("etcd, Prometheus or Alertmanager is missing: run `packaging/get-servers.sh`.")
    os.umask(0o077)
    # As root, the gateway ignores a home below /tmp.
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as home:
        asyncio.run(prove(Path(home)))


if __name__ == "__main__":
    register_plugins()
    main()
