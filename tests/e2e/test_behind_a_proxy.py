"""Run `helios-gateway` behind real nginx and HAProxy, configured as in the how-to guide."""

import re
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import trustme

from helios_desktop.service import cli
from tests.e2e.conftest import Shell, gateway_process
from tests.support.etcd.cluster import free_port
from tests.support.programs import find_program
from tests.support.trust import pem_file
from tests.support.waiting import wait_until

pytestmark = pytest.mark.real_server

HOW_TO = Path(__file__).parents[2] / "docs" / "how-to" / "proxy.md"
PASSWORD = "correct horse battery"


@contextmanager
def proxy(name: str, gateway: str, certificate: str, folder: Path) -> Iterator[int]:
    """Yield the port of a proxy. Only the ports and the path of the certificate differ from the how-to."""
    (text,) = re.findall(rf"## {name}\n\n```\w+\n(.*?)```", HOW_TO.read_text("utf-8"), re.DOTALL | re.IGNORECASE)
    port = free_port()
    file = folder / "proxy.conf"
    text = re.sub(r":?8443", f"127.0.0.1:{port}", text).replace("/etc/ssl/private/helios.pem", certificate)
    text = text.replace("127.0.0.1:8080", gateway.removeprefix("http://"))
    if name == "nginx":
        paths = "".join(f"{kind}_temp_path .;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        file.write_text(f"daemon off; master_process off; pid pid; events {{}} http {{access_log off; {paths} {text}}}")
        arguments = ["-p", str(folder), "-c", str(file), "-e", "stderr"]
    else:
        file.write_text(text)
        arguments = ["-db", "-n", "100", "-f", str(file)]

    def is_listening() -> bool:
        assert process.poll() is None
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen([shutil.which(name, path="/usr/sbin") or find_program(name), *arguments]) as process:
        try:
            wait_until(is_listening)
            yield port
        finally:
            process.kill()


@pytest.mark.parametrize("name", ["nginx", "haproxy"])
def test_documented_config_proxies_login_and_websocket(name: str, shell: Shell, tmp_path: Path) -> None:
    password, accounts, config = (tmp_path / file for file in ("password", "accounts.sqlite", "gateway.toml"))
    password.write_text(PASSWORD)
    assert (
        cli.main(["user", "add", "ada", "--role=admin", f"--password-file={password}", f"--accounts={accounts}"]) == 0
    )
    config.write_text(f"[server]\nbehind_proxy = true\nallowed_hosts = ['localhost']\n[accounts]\nfile = '{accounts}'")
    authority = trustme.CA()
    shell.environment["HELIOS_PASSWORD"] = PASSWORD
    certificate = pem_file(authority.issue_cert("localhost").private_key_and_cert_chain_pem)
    (folder := tmp_path / name).mkdir()
    with gateway_process("--config", str(config)) as gateway, proxy(name, gateway, certificate, folder) as port:
        arguments = "check", f"https://localhost:{port}", "--user=ada", "--cacert", pem_file(authority.cert_pem)
        with shell.start(*arguments) as check:
            output, errors = check.communicate()
    assert (check.returncode, "WebSocket open." in output) == (0, True), output + errors
