"""`helios-gateway` as a subprocess: configuration, signals and output."""

import asyncio
import json
import os
import signal
import socket
import ssl
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import aiohttp
import pytest
import trustme

from tests.support.gateway import is_alive, receive_close
from tests.support.systems import linux_systemd
from tests.support.waiting import DEADLINE_S

pytestmark = pytest.mark.slow

COMMAND = [sys.executable, "-W", "error", "-m", "helios_desktop.service"]
DEMO = {"username": "admin", "password": "admin123"}


@dataclass
class Machine:
    """Runs a test's processes with an isolated home directory."""

    home: Path
    environment: dict[str, str] = field(default_factory=dict)

    def write(self, text: str) -> Path:
        """Write the configuration file and return its path."""
        path = self.home / "gateway.toml"
        path.write_text(text)
        return path

    def run(self, *arguments: str | Path) -> subprocess.CompletedProcess[str]:
        """Run a command to completion. Fail if it prints a traceback."""
        result = subprocess.run(
            [*COMMAND, *map(str, arguments)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=DEADLINE_S,
            env=self.variables(),
        )
        assert "Traceback" not in result.stderr, result.stderr
        return result

    def add_account(self, name: str, password: str, *arguments: str) -> None:
        """Add an account as an administrator would."""
        secret = self.home / "password"
        secret.write_text(password)
        result = self.run("user", "add", name, "--password-file", secret, *arguments)
        assert result.returncode == 0, result.stderr

    @asynccontextmanager
    async def serving(self, *arguments: str | Path) -> AsyncIterator[Process]:
        """Run a gateway on a free port until the test stops it."""
        child = await asyncio.create_subprocess_exec(
            *COMMAND,
            "--port",
            "0",
            *map(str, arguments),
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            env=self.variables(),
        )
        process = Process(child)
        readers = [asyncio.create_task(process.read(stream)) for stream in (child.stdout, child.stderr)]
        try:
            await process.wait_for_line(lambda line: "serving node" in line)
            async with aiohttp.ClientSession() as http:
                process.http = http
                yield process
        finally:
            if child.returncode is None:
                child.kill()
            await child.wait()
            await asyncio.gather(*readers)
        assert "Traceback" not in "".join(process.lines)

    def variables(self) -> dict[str, str]:
        """The host environment, without variables that could configure a gateway."""
        inherited_env = {
            name: value
            for name, value in os.environ.items()
            if not name.startswith(("HELIOS_", "XDG_", "NOTIFY_", "WATCHDOG_"))
        }
        return inherited_env | {"HOME": str(self.home), "PYTHONUNBUFFERED": "1"} | self.environment


class Process:
    """A running gateway process. `lines` contains its output so far."""

    def __init__(self, child: asyncio.subprocess.Process) -> None:
        self.child = child
        self.lines: list[str] = []
        self.http: aiohttp.ClientSession
        self._more = asyncio.Condition()

    async def read(self, stream: asyncio.StreamReader | None) -> None:
        """Collect the stream's output in `lines`."""
        assert stream is not None
        async for line in stream:
            async with self._more:
                self.lines.append(line.decode())
                self._more.notify_all()
        async with self._more:
            self._more.notify_all()

    async def wait_for_line(self, is_it: Callable[[str], bool]) -> str:
        """Wait for an output line that matches the predicate."""
        async with asyncio.timeout(DEADLINE_S), self._more:
            while not (matches := [line for line in self.lines if is_it(line)]):
                assert self.child.returncode is None, self.lines
                await self._more.wait()
        return matches[0]

    @property
    def url(self) -> str:
        """The URL of node1's gateway."""
        line = next(line for line in self.lines if "serving node" in line)
        return line.rpartition(" at ")[2].strip().rstrip('"}')

    async def log_in(self, account: dict[str, str] | None = None) -> Any:
        """Log in and return the token, or the HTTP status on failure."""
        async with self.http.post(f"{self.url}/api/auth/login", json=account or DEMO) as answer:
            return (await answer.json())["token"] if answer.status == 200 else answer.status

    async def open(self, account: dict[str, str] | None = None) -> aiohttp.ClientWebSocketResponse[bool]:
        """Open a WebSocket and read the initial status. The token is sent in the query string, as in a browser."""
        ws = await self.http.ws_connect(f"{self.url}/ws/cluster?token={await self.log_in(account)}")
        assert (await ws.receive_json(timeout=DEADLINE_S))["type"] == "status"
        return ws

    async def end(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Send a signal, wait for the process to exit, and return its exit code."""
        self.child.send_signal(number)
        return await asyncio.wait_for(self.child.wait(), DEADLINE_S)


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


def test_check_config_accepts_a_valid_configuration(machine: Machine) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        file = machine.write(f"[server]\nport = {listener.getsockname()[1]}\n")
        result = machine.run("--config", file, "--check-config")
    assert result.returncode == 0
    assert result.stdout == f"helios-gateway: {file} is valid\n"
    assert result.stderr == ""


def test_invalid_configuration_prints_one_line_and_exits_with_2(machine: Machine) -> None:
    file = machine.write("[server]\nprot = 8080\n")
    for arguments in (("--config", file, "--check-config"), ("--config", file)):
        result = machine.run(*arguments)
        assert result.returncode == 2
        assert result.stdout == ""
        assert result.stderr == f"helios-gateway: {file}, line 2: Unknown key “prot”; did you mean “port”?\n"


def test_printed_configuration_is_valid(machine: Machine) -> None:
    result = machine.run("--print-config")
    assert result.returncode == 0
    assert machine.run("--config", machine.write(result.stdout), "--check-config").returncode == 0


def write_privately(key: trustme.Blob, path: Path) -> None:
    path.touch(0o600)
    key.write_to_path(path)


def test_process_needs_accounts_and_tls_for_other_machines(machine: Machine) -> None:
    certificate = trustme.CA().issue_cert("localhost")
    write_privately(certificate.private_key_and_cert_chain_pem, machine.home / "both.pem")
    tls = '[tls]\ncertificate = "both.pem"\nkey = "both.pem"\n'
    server = '[server]\nhost = "0.0.0.0"\nallowed_hosts = ["gateway.example"]\n'
    file = machine.write(server + tls)
    result = machine.run("--config", file)
    assert result.returncode == 2
    assert "refusing to serve on 0.0.0.0: the demo passwords are public" in result.stderr
    machine.add_account("root", "correct horse battery", "--role", "admin")
    assert machine.run("--config", file, "--check-config").returncode == 0
    result = machine.run("--config", machine.write(server))
    assert result.returncode == 2
    assert "refusing to serve on 0.0.0.0 without TLS" in result.stderr
    assert machine.run("--config", machine.write(server + "behind_proxy = true\n"), "--check-config").returncode == 0


async def test_sighup_applies_access_rules_without_dropping_sockets(machine: Machine) -> None:
    file = machine.write("")
    async with machine.serving("--config", file) as process:
        ws = await process.open()
        viewer = {"username": "viewer", "password": "viewer123"}
        with pytest.raises(aiohttp.WSServerHandshakeError):
            await process.open(viewer)
        machine.write('[access]\nreadonly_may_watch = true\n[log]\nlevel = "info"\n[cluster]\nnodes = 5\n')
        process.child.send_signal(signal.SIGHUP)
        result = await process.wait_for_line(lambda line: "restart helios-gateway" in line)
        assert result.endswith("restart helios-gateway to apply changes to cluster.nodes\n")
        await (await process.open(viewer)).close()
        assert await is_alive(ws)
        # The level is another one, too.
        await process.wait_for_line(lambda line: "POST /api/auth/login 200" in line)
        machine.write("[acess]\n")
        process.child.send_signal(signal.SIGHUP)
        result = await process.wait_for_line(lambda line: "stays in use" in line)
        assert result.endswith(f"{file}, line 1: Unknown key “acess”; did you mean “access”?\n")
        assert await is_alive(ws)
        await ws.close()
        assert await process.end() == 0


@linux_systemd
async def test_systemd_gets_readiness_and_watchdog_notifications(machine: Machine) -> None:
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        path = str(machine.home / "notify")
        manager.bind(path)
        manager.setblocking(False)
        machine.environment |= {"NOTIFY_SOCKET": path, "WATCHDOG_USEC": "200000"}

        async def result() -> str:
            async with asyncio.timeout(DEADLINE_S):
                return (await loop.sock_recv(manager, 4096)).decode()

        async with machine.serving() as process:
            assert (await result()).split("\n")[0] == "READY=1"
            assert [await result() for _ in range(3)] == ["WATCHDOG=1"] * 3
            process.child.send_signal(signal.SIGHUP)
            while (line := await result()) == "WATCHDOG=1":
                pass
            assert line.startswith("RELOADING=1\nMONOTONIC_USEC=")
            process.child.send_signal(signal.SIGTERM)
            lines = [await result()]
            while not lines[-1].startswith("STOPPING=1"):
                lines.append(await result())
            assert "READY=1" in lines
            assert await asyncio.wait_for(process.child.wait(), DEADLINE_S) == 0


async def test_json_logs_have_one_object_per_line_and_no_secrets(machine: Machine) -> None:
    file = machine.write('[log]\nlevel = "debug"\nformat = "json"\n')
    async with machine.serving("--config", file) as process:
        token = await process.log_in()
        ws = await process.open()
        assert await is_alive(ws)
        await ws.close()
        assert await process.log_in({"username": "admin", "password": "wrong-secret"}) == 401
        async with process.http.get(f"{process.url}/nowhere?token={token}&password=query-secret") as answer:
            assert answer.status == 404
        async with process.http.get(f"{process.url}/ws/cluster?token=forged-secret") as answer:
            assert answer.status == 401
        _, writer = await asyncio.open_connection("127.0.0.1", int(process.url.rpartition(":")[2]))
        writer.write(b"GET /?token=broken-secret HTTP/1.1\r\nHost: \x00\r\n\r\n")
        await process.wait_for_line(lambda line: "not an HTTP request" in line)
        writer.close()
        await process.wait_for_line(lambda line: "/nowhere" in line)
        assert await process.end() == 0
    records = [json.loads(line) for line in process.lines]
    assert all({"at", "level", "logger", "message"} <= set(record) for record in records)
    request_record = next(record for record in records if record.get("path") == "/nowhere")
    assert request_record["method"] == "GET"
    assert request_record["status"] == 404
    assert request_record["remote"] == "127.0.0.1"
    output = "".join(process.lines).replace("admin/admin123", "")
    for secret in (token, token[-20:], "admin123", "-secret", "token="):
        assert secret not in output


async def test_first_account_disables_the_demo_accounts_of_a_process(machine: Machine) -> None:
    async with machine.serving() as process:
        ws = await process.open()
        machine.add_account("root", "correct horse battery", "--role", "admin")
        assert (await receive_close(ws))[0] == 4403
        assert await process.log_in() == 401
        await (await process.open({"username": "root", "password": "correct horse battery"})).close()


async def test_renewed_certificate_is_used_by_a_running_process(machine: Machine) -> None:
    authority = trustme.CA()

    def renew() -> None:
        write_privately(authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem, machine.home / "new.pem")
        (machine.home / "new.pem").replace(machine.home / "both.pem")

    renew()
    file = machine.write('[tls]\ncertificate = "both.pem"\nkey = "both.pem"\n[log]\nlevel = "info"\n')
    async with machine.serving("--config", file) as process:
        address = ("127.0.0.1", int(process.url.rpartition(":")[2]))
        first = await asyncio.to_thread(ssl.get_server_certificate, address)
        renew()
        await process.wait_for_line(lambda line: "the certificate was renewed" in line)
        assert await asyncio.to_thread(ssl.get_server_certificate, address) != first
