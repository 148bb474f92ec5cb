"""The command line of `helios-gateway`: what it refuses, in one sentence each."""

import os
import socket

import pytest

from helios_gateway.admission.limits import Limits
from helios_gateway.cli import main


@pytest.mark.parametrize(
    ("arguments", "says"),
    [
        (["--host", "0.0.0.0"], "refusing to serve on 0.0.0.0"),
        (["--host", "example.com"], "or use a loopback address"),
        (["--port", "70000"], "invalid port number 70000"),
        (["--node", "all", "--port", "65534"], "choose a --port up to 65533"),
        (["--port", "http"], "invalid int value: 'http'"),
        (["--nodes", "0"], "choose 1 to 9"),
        (["--node", "node4"], "no node 'node4': --node must be one of node1, node2, node3, or all"),
        (["--speed", "99"], "choose 1 to 50"),
        (["--speed", "nan"], "choose 1 to 50"),
        (["--colour"], "unrecognized arguments: --colour"),
    ],
)
def test_wrong_argument_prints_one_line_and_exits_with_2(
    arguments: list[str], says: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as ended:
        main(arguments)
    assert ended.value.code == 2
    result = capsys.readouterr().err
    assert says in result
    assert result.count("\n") == 1


def test_port_in_use_prints_one_line_and_exits_with_1(capsys: pytest.CaptureFixture[str]) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert main(["--port", str(port)]) == 1
    result = capsys.readouterr().err
    assert f"port {port} on 127.0.0.1 is in use" in result
    assert "--port" in result
    assert result.count("\n") == 1


@pytest.mark.skipif(os.name == "nt", reason="Windows has no such permissions")
@pytest.mark.parametrize("arguments", [["--print-config"], ["user", "list", "--accounts", "absent"]])
def test_new_files_are_private_whatever_the_umask_was(arguments: list[str]) -> None:
    os.umask(0)
    main(arguments)
    assert os.umask(0o077) == 0o077


def test_silent_client_is_disconnected_within_60_seconds() -> None:
    limits = Limits()
    pinged_after_s = limits.ping_interval_s + limits.sweep_s
    given_up_after_s = pinged_after_s + limits.pong_timeout_s + limits.sweep_s
    assert given_up_after_s + limits.grace_s < 60.0
