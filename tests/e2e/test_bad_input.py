"""Common mistakes: one clear message, the documented exit code, no traceback, and no lost file."""

import json
import socket
import subprocess
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.failures import explain
from tests.support.systems import linux_proc, posix_files

pytestmark = pytest.mark.slow

Shell = Any  # the class is in conftest, which cannot be imported
ADMIN = {"HELIOS_PASSWORD": "admin123"}
VIEWER = {"HELIOS_PASSWORD": "viewer123"}


def sentence_of(process: subprocess.CompletedProcess[str], code: int) -> str:
    """Return the only line on stderr of a command that exited with `code`."""
    assert process.returncode == code, process.stderr
    (line,) = process.stderr.splitlines()
    assert line.startswith("helios-desktop: ")
    assert line.endswith((".", ")"))
    assert not any(secret in line for secret in (*ADMIN.values(), *VIEWER.values()))
    return line


def test_unknown_host(shell: Shell) -> None:
    shell.environment = ADMIN
    process = shell.run("tail", "https://no-such-host.invalid:8443", "--user", "admin")
    explanation = explain(Cause.UNKNOWN_HOST, "")
    line = sentence_of(process, 3)
    assert explanation.summary[:-1] in line
    assert explanation.next_step in line


def test_connection_refused(shell: Shell) -> None:
    shell.environment = ADMIN
    with socket.socket() as reserved_socket:
        reserved_socket.bind(("127.0.0.1", 0))  # in use, but not listening
        process = shell.run("tail", f"localhost:{reserved_socket.getsockname()[1]}", "--user", "admin")
    assert explain(Cause.REFUSED, "").summary[:-1] in sentence_of(process, 3)


def test_tls_to_a_plain_port(shell: Shell, gateway: str) -> None:
    shell.environment = ADMIN
    process = shell.run("tail", gateway.replace("http:", "https:"), "--user", "admin")
    assert "TLS" in sentence_of(process, 3)


def test_wrong_password(shell: Shell, gateway: str) -> None:
    shell.environment = {"HELIOS_PASSWORD": "wrong"}
    process = shell.run("tail", gateway, "--user", "admin")
    assert explain(Cause.BAD_CREDENTIALS, "").summary[:-1] in sentence_of(process, 4)


def test_missing_admin_role(shell: Shell, gateway: str) -> None:
    shell.environment = VIEWER
    process = shell.run("tail", gateway, "--user", "viewer")
    assert explain(Cause.NOT_ADMIN, "").summary[:-1] in sentence_of(process, 5)


def test_not_a_helios_server(shell: Shell, other_web_server: str) -> None:
    shell.environment = ADMIN
    process = shell.run("tail", other_web_server, "--user", "admin")
    assert explain(Cause.INTERCEPTED, "").summary[:-1] in sentence_of(process, 3)


def test_wrong_path(shell: Shell, gateway: str) -> None:
    shell.environment = ADMIN
    assert "address" in sentence_of(shell.run("tail", f"{gateway}/elsewhere", "--user", "admin"), 3)


def test_stopped_node_sends_no_status(shell: Shell, own_gateway: str) -> None:
    stop_node(own_gateway, "node1")
    shell.environment = ADMIN
    line = sentence_of(shell.run_for(2, "tail", own_gateway, "--user", "admin", code=6), 6)
    assert "no valid status received" in line


def stop_node(url: str, node: str) -> None:
    login = json.dumps({"username": "admin", "password": "admin123"}).encode()
    with urllib.request.urlopen(f"{url}/api/auth/login", login) as response:  # noqa: S310 - a loopback gateway's URL
        token = json.load(response)["token"]
    fault = urllib.request.Request(  # noqa: S310 - a loopback gateway's URL
        f"{url}/api/demo/faults",
        json.dumps({"fault": "stop", "node": node}).encode(),
        {"Authorization": f"Bearer {token}"},
    )
    with urllib.request.urlopen(fault) as response:  # noqa: S310 - a loopback gateway's URL
        assert response.status == 200


@posix_files
@linux_proc
def test_file_system_without_write_support(shell: Shell) -> None:
    process = shell.run("export", "--demo", "--for", "600", "--out", "/proc/helios")
    assert "/proc/helios" in sentence_of(process, 1)


def test_full_disk_leaves_the_existing_file(shell: Shell, tmp_path: Path) -> None:
    resource = pytest.importorskip("resource", reason="Windows has no such limit")
    path = tmp_path / "events.jsonl"
    path.write_text("old")

    def shrink() -> None:
        resource.setrlimit(resource.RLIMIT_FSIZE, (1000, 1000))

    # Compiled modules cannot be written with such a limit.
    shell.environment = {"PYTHONDONTWRITEBYTECODE": "1"}
    process = shell.run_for(2, "export", "--demo", "--out", str(path), before=shrink, code=1)
    assert process.returncode == 1, process.stderr
    assert "Cannot write" in process.stderr.splitlines()[-1]
    assert path.read_text() == "old"
    assert [entry.name for entry in tmp_path.iterdir() if entry.is_file()] == ["events.jsonl"]
