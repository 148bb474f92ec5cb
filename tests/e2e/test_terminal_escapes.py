"""No command writes control characters from a cluster, a file name or an argument."""

import asyncio
import json
import re
import signal
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import pytest
from aiohttp import web

from helios_desktop.service import cli
from tests.support.files import observations_in
from tests.support.waiting import wait_until

Shell = Any  # the class is in conftest, which cannot be imported
DEADLINE_S: Final = 45.0
HOSTILE: Final = "n\x1b]0;owned\x07\x1b[2J\x9b31m\x7f\u202ed\u2028\r\n\x08"
CONTROL: Final = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


def hostile_frames() -> Iterator[str]:
    """Yield one message per type, with the hostile text in every field, and one that is not JSON."""
    leader = {"node_id": HOSTILE, "state": "Leader", "term": 5, "leader": HOSTILE, "peers": [HOSTILE + "2"]}
    messages = {
        "status": leader | {"commit_index": 1, "last_applied": 1},
        "error": {"error": HOSTILE},
        "state_change": {"old_state": HOSTILE, "new_state": HOSTILE, "term": 6},
        "peer_change": {"peer_id": HOSTILE, "event_type": "added", "peer_address": HOSTILE},
        "custom_metrics": {HOSTILE: {"type": HOSTILE, "value": 1, "help": HOSTILE}},
        HOSTILE: {HOSTILE: HOSTILE},
    }
    for message_type, data in messages.items():
        yield json.dumps({"type": message_type, "timestamp": HOSTILE, "data": data}, ensure_ascii=False)
    yield HOSTILE


async def _serve_socket(request: web.Request) -> web.WebSocketResponse:
    socket = web.WebSocketResponse()
    await socket.prepare(request)
    for frame in hostile_frames():
        await socket.send_str(frame)
    async for _message in socket:
        pass
    return socket


@pytest.fixture(scope="module")
def hostile_gateway() -> Iterator[str]:
    """The address of a gateway that sends `hostile_frames`."""
    loop = asyncio.new_event_loop()
    app = web.Application()
    app.router.add_get("/{path:.*}", _serve_socket)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    loop.run_until_complete(runner.setup())
    loop.run_until_complete(web.TCPSite(runner, "127.0.0.1", 0).start())
    serving = threading.Thread(target=loop.run_forever)
    serving.start()
    yield f"http://127.0.0.1:{runner.addresses[0][1]}"
    loop.call_soon_threadsafe(loop.stop)
    serving.join()
    loop.run_until_complete(runner.cleanup())
    loop.close()


@pytest.mark.slow
def test_commands_write_no_control_characters_from_clusters(shell: Shell, hostile_gateway: str, tmp_path: Path) -> None:
    shell.environment["HELIOS_TOKEN"] = "token"
    with shell.start("tail", hostile_gateway, "--periodic") as process:
        output = "".join(iter(lambda: "" if "malformed" in (line := process.stdout.readline()) else line, ""))
        process.send_signal(signal.SIGTERM)
        output += "".join(process.communicate(timeout=DEADLINE_S))
    assert "1 malformed" in output
    assert CONTROL.findall(output) == []

    path = tmp_path / f"a{HOSTILE}.helios"
    with shell.start("record", hostile_gateway, "--out", str(path)) as process:
        wait_until(lambda: observations_in(path) >= len(list(hostile_frames())) + 4)
        process.send_signal(signal.SIGTERM)
        output = "".join(process.communicate(timeout=DEADLINE_S))
    assert "1 malformed" in output
    assert CONTROL.findall(output) == []

    commands = [
        (("tail", path, "--periodic"), 0),
        (("tail", path, "--json", "--periodic"), 0),
        (("tail", path, "--type", HOSTILE), 0),
        (("info", path), 0),
        (("export", path, "--format", "csv", "--out", f"{path}.csv"), 0),
        (("info", f"{path}.missing"), 1),
        (("tail", path, "--since", HOSTILE), 2),
        ((f"--{HOSTILE}",), 2),
    ]
    for arguments, code in commands:
        result = shell.run(*map(str, arguments))
        assert result.returncode == code, result.stderr
        assert CONTROL.findall(result.stdout + result.stderr) == [], arguments


@pytest.mark.parametrize(
    "arguments",
    [("--config", HOSTILE), ("--node", HOSTILE), ("user", "--accounts", HOSTILE, "list"), (f"--{HOSTILE}",)],
)
def test_gateway_writes_no_control_characters_from_arguments(
    capsys: pytest.CaptureFixture[str], arguments: tuple[str, ...]
) -> None:
    assert cli.main(arguments) == 2
    assert CONTROL.findall("".join(capsys.readouterr())) == []
