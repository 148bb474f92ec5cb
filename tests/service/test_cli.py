"""The command line of `helios-gateway`, and its errors."""

import os
import socket
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from helios_desktop.core.system.version import program_version
from helios_desktop.service.cli import main
from helios_gateway.accounts.account_database import AccountDatabase
from helios_gateway.accounts.accounts import AccountRole
from helios_gateway.admission.limits import Limits
from tests.support.systems import DATA_HOME, posix_files


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--host", "0.0.0.0"], "refusing to serve on 0.0.0.0"),
        (["--host", "example.com"], "or use a loopback address"),
        (["--port", "70000"], "--port must be a whole number from 0 to 65535"),
        (["--node", "all", "--port", "65534"], "choose a --port up to 65533"),
        (["--port", "http"], "'--port': 'http' is not a valid integer"),
        (["--nodes", "0"], "--nodes must be a whole number from 1 to 9"),
        (["--node", "node4"], "no node 'node4': --node must be one of node1, node2, node3, or all"),
        (["--speed", "99"], "--speed must be a number from 1 to 50"),
        (["--speed", "nan"], "--speed must be a number from 1 to 50"),
        (["--config", "--port"], "Option '--config' requires an argument"),
        (["user", "add", "ada", "--accounts", "--role"], "Option '--accounts' requires an argument"),
        (["--colour"], "No such option"),
        (["serve"], "No such command 'serve'"),
        (["--config", "a.toml", "--port", "1", "user", "list"], "--port does not apply to `helios-gateway user`"),
        (["--config", "a.toml", "user", "list"], "a.toml: no such file"),
    ],
)
def test_wrong_argument_prints_one_line_and_exits_with_2(
    arguments: list[str], message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(arguments) == 2
    result = capsys.readouterr().err
    assert message in result
    assert result.count("\n") == 1


def test_port_in_use_prints_one_line_and_exits_with_1(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        assert main(["--port", str(port)]) == 1
    result = capsys.readouterr().err
    assert f"port {port} on 127.0.0.1 is in use" in result
    assert "--port" in result
    assert result.count("\n") == 1


@posix_files
@pytest.mark.parametrize("arguments", [["--print-config"], ["user", "list", "--accounts", "absent"]])
def test_new_files_are_private_whatever_the_umask_was(arguments: list[str]) -> None:
    os.umask(0)
    main(arguments)
    assert os.umask(0o077) == 0o077


@pytest.mark.slow
@pytest.mark.parametrize(
    "arguments", [["--help"], ["user", "list", "--help"], ["user", "list", "--accounts", "absent"]]
)
def test_help_and_accounts_do_not_load_the_service(arguments: list[str], tmp_path: Path) -> None:
    command = [sys.executable, "-X", "importtime", "-m", "helios_desktop.service", *arguments]
    process = subprocess.run(command, capture_output=True, text=True, env=os.environ | {DATA_HOME: str(tmp_path)})
    modules = {line.rpartition("|")[2].strip() for line in process.stderr.splitlines()}
    assert "click" in modules
    assert not modules & {"aiohttp", "numpy", "helios_desktop.service.service"}


def test_silent_client_is_disconnected_within_60_seconds() -> None:
    limits = Limits()
    pinged_after_s = limits.ping_interval_s + limits.sweep_s
    given_up_after_s = pinged_after_s + limits.pong_timeout_s + limits.sweep_s
    assert given_up_after_s + limits.grace_s < 60.0


def test_version_is_that_of_the_distribution(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"helios-gateway {program_version()}\n"


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--cacert", "ca.pem"], "--ca-file is for a real cluster"),
        (["--cluster", "etcd://cp1", "--endpoints", "one:2379"], "either --cluster or --endpoints"),
        (["--endpoints", "one:2379", "--key", "client.key"], "A private key needs its certificate"),
    ],
)
def test_connection_options_are_checked_at_the_start(
    arguments: list[str],
    message: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    accounts = tmp_path / "accounts.sqlite"
    with closing(AccountDatabase(accounts)) as database:
        database.add("ada", "hash", AccountRole.ADMIN)
    monkeypatch.setenv("HELIOS_GATEWAY_ACCOUNTS_FILE", str(accounts))
    assert main(arguments)
    assert message in capsys.readouterr().err
