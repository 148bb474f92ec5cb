"""Tests for notification channels, using a real HTTP server and real subprocesses."""

import asyncio
import html
import logging
import re
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web
from msgspec.structs import replace

from helios_desktop.core.alerts.delivery import channels
from helios_desktop.core.alerts.delivery.channels import (
    AlertChannel,
    ChannelResult,
    Notification,
    deliver,
    notification_record,
    send_test,
    send_test_heartbeat,
)
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.sources.check_results import Outcome
from helios_protocol.timestamps import NS, parse_timestamp
from tests.support.alerts.receivers import KEY, Chat, python
from tests.support.alerts.receivers import chat as chat  # noqa: PLC0414 - a fixture
from tests.support.alerts.receivers import environment as environment  # noqa: PLC0414 - a fixture
from tests.support.etcd.cluster import free_port
from tests.support.programs import import_uvloop
from tests.support.systems import NO_SUCH_FILE, posix_files, posix_shell
from tests.support.waiting import DEADLINE_S

SINCE_NS = parse_timestamp("2026-12-23T21:20:00Z") or 0
LOST = Notification("prod-eu", "PROD", "7", Severity.CRITICAL, "No leader.", SINCE_NS)
RESOLVED = replace(LOST, until_ns=SINCE_NS + 185 * NS)


async def result_of_test(settings: AlertSettings) -> ChannelResult:
    (result,) = await send_test(settings)
    return result


def test_json_has_a_text_for_chats_and_structured_fields() -> None:
    assert notification_record(LOST) == {
        "text": "Critical: prod-eu (PROD): No leader. Since 2026-12-23 21:20:00 UTC.",
        "id": "7",
        "status": "active",
        "severity": "critical",
        "repeat": 0,
        "cluster": "prod-eu",
        "environment": "PROD",
        "summary": "No leader.",
        "since": "2026-12-23T21:20:00.000000000Z",
        "until": None,
    }
    resolved_record = notification_record(replace(RESOLVED, environment=""))
    assert resolved_record["text"] == "Resolved: prod-eu: No leader. Total duration: 3 min 5 s."
    assert resolved_record["status"] == "resolved"
    assert resolved_record["until"] == "2026-12-23T21:23:05.000000000Z"


@pytest.mark.parametrize(
    "name",
    ["<!channel>", "@all", "<http://evil|n1>", "[n1](//evil)", "https://evil", "www.evil.com", "#ops", "~ops", "tel:x"],
)
async def test_names_from_the_cluster_cannot_mention_or_link_in_a_chat(chat: Chat, name: str) -> None:
    text = f"{name} failed for 2.5 s."
    await deliver(AlertChannel.WEBHOOK, AlertSettings(webhook=chat.url), replace(LOST, text=text))
    body = chat.bodies.get_nowait()
    assert name not in body["text"]
    assert body["text"].endswith("failed for 2.5 s. Since 2026-12-23 21:20:00 UTC.")
    assert text in html.unescape(body["text"]).replace("\u200b", "")
    assert body["summary"] == text
    assert chat.paths == [f"/hooks/{KEY}?token={KEY}"]


@pytest.mark.parametrize("link", ["https://evil.example", "WWW.evil.example"])
def test_text_for_a_command_has_no_link(link: str) -> None:
    text = str(notification_record(replace(LOST, text=f"See {link}.", cluster=link))["text"])
    assert link not in text
    assert text.replace("\u200b", "").count(link) == 2


async def test_redirect_is_not_followed(chat: Chat) -> None:
    chat.responses.append(web.Response(status=307, headers={"Location": "/other"}))
    result = await result_of_test(AlertSettings(webhook=chat.url))
    assert result.outcome == Outcome.FAILED
    assert result.text == "127.0.0.1 redirects to another address (307 Temporary Redirect)."
    assert len(chat.paths) == 1


@pytest.mark.parametrize("status", [400, 422])
async def test_refused_body_is_not_blamed_on_the_url(chat: Chat, status: int) -> None:
    chat.responses.append(web.Response(status=status, text=KEY))

    result = await result_of_test(AlertSettings(webhook=chat.url))

    assert result.text.startswith(f"127.0.0.1 refused the body of the notification ({status} ")
    assert result.advice.startswith("It may expect other JSON.")
    assert KEY not in repr(result)


@pytest.mark.parametrize("status", [401, 403, 404, 410])
async def test_other_client_errors_point_to_the_url(chat: Chat, status: int) -> None:
    chat.responses.append(web.Response(status=status))

    result = await result_of_test(AlertSettings(webhook=chat.url))

    assert result.advice == "Check the URL, and that the webhook still exists."


@pytest.mark.parametrize("status", [307, 400, 404, 503])
async def test_refused_heartbeat_is_called_a_heartbeat(chat: Chat, status: int) -> None:
    chat.responses.append(web.Response(status=status, text=KEY))

    result = await send_test_heartbeat(chat.url)

    assert result.outcome is Outcome.FAILED
    assert "heartbeat" in result.text + result.advice
    assert not re.search(f"webhook|notification|body|arms|{KEY}", result.text + result.advice)


@pytest.mark.parametrize("port", [0, 99999], ids=["closed", "invalid"])
async def test_unreachable_heartbeat_is_called_a_heartbeat(port: int) -> None:
    result = await send_test_heartbeat(f"http://127.0.0.1:{port or free_port()}/{KEY}")

    assert result.outcome is Outcome.FAILED
    assert "heartbeat" in result.text + result.advice
    assert not re.search(f"webhook|{KEY}", repr(result))


async def test_webhook_goes_through_the_proxy_from_the_environment(chat: Chat, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("http_proxy", str(chat.server.make_url("/")))
    result = await result_of_test(AlertSettings(webhook=f"http://chat.invalid/hooks/{KEY}"))
    assert result.outcome == Outcome.OK
    assert result.text == "Delivered to chat.invalid."
    assert len(chat.paths) == 1


@pytest.mark.parametrize(
    "url",
    [
        "http://127.0.0.1:1/hooks/{key}",
        "http://ada:{key}@127.0.0.1:1/",
        "https://{host}/hooks/{key}",
        "http://[::1/hooks/{key}",
        "http://127.0.0.1:99999/{key}",
        "http://a..b/{key}",
    ],
)
async def test_error_messages_do_not_contain_the_url(chat: Chat, url: str) -> None:
    webhook = url.format(host=f"127.0.0.1:{chat.server.port}", key=KEY)
    result = await result_of_test(AlertSettings(webhook=webhook))
    assert result.outcome is Outcome.FAILED
    assert result.advice
    assert KEY not in repr(result)


async def test_test_sends_to_each_target_that_is_set(chat: Chat) -> None:
    assert await send_test(AlertSettings()) == ()
    settings = AlertSettings(webhook=chat.url, command=python("raise SystemExit(3)"))
    start_s = time.perf_counter()
    webhook, command = await send_test(settings)
    assert max(webhook.took_s, command.took_s) <= time.perf_counter() - start_s
    assert webhook.step == AlertChannel.WEBHOOK
    assert webhook.outcome == Outcome.OK
    assert webhook.text == "Delivered to 127.0.0.1."
    assert command.step == AlertChannel.COMMAND
    assert command.outcome == Outcome.FAILED
    assert command.text == f"{sys.executable} failed with exit code 3."
    assert "test notification" in str(chat.bodies.get_nowait()["text"])


@pytest.mark.slow
@posix_shell
async def test_output_after_exit_is_logged(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channels, "_LAST_OUTPUT_S", DEADLINE_S)
    caplog.set_level(logging.INFO, "helios_desktop")
    background_job = "import subprocess; subprocess.Popen(['/bin/sh', '-c', 'sleep 0.1; echo late'])"

    await result_of_test(AlertSettings(command=python(background_job)))

    assert "printed: late" in caplog.text


async def test_command_environment_and_truncated_output(
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level(logging.INFO, "helios_desktop")
    code = "import os; print(os.environ['HELIOS_TEXT'], os.environ['HELIOS_UNTIL'], 'x' * 1_000_000)"
    result = await result_of_test(AlertSettings(command=python(code)))
    assert result.outcome is Outcome.OK
    (line,) = caplog.messages
    assert "printed: Info: Helios Desktop (TEST): This is a test notification. Since " in line
    assert line.endswith("x…")
    assert len(line) < 500


@posix_shell
async def test_windows_command_ignores_cwd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for folder in ("tools", "untrusted"):
        program = tmp_path / folder / "page.exe"
        program.parent.mkdir()
        program.write_text(f"#!/bin/sh\necho {folder} >output", encoding="utf-8")
        program.chmod(0o700)
    monkeypatch.setattr(channels, "IS_WINDOWS", True)
    monkeypatch.setenv("PATH", f".:{tmp_path / 'tools'}")
    monkeypatch.chdir(tmp_path / "untrusted")

    await deliver(AlertChannel.COMMAND, AlertSettings(command="page.exe"), LOST)

    assert (tmp_path / "tools/output").read_text(encoding="utf-8") == "tools\n"


async def test_command_that_hangs_is_stopped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(channels, "COMMAND_TIMEOUT_S", 0.0)
    result = await result_of_test(AlertSettings(command=python("import threading; threading.Event().wait()")))
    assert result.outcome == Outcome.FAILED
    assert ("was stopped" in result.text) is True


@pytest.mark.parametrize(
    ("command", "reason"),
    [
        ("no-such-program", NO_SUCH_FILE),
        ("page 'raft", "quote"),
        pytest.param(python("\0"), "invalid characters", id="null"),
        pytest.param("/", "denied", marks=posix_files),
    ],
)
async def test_command_that_cannot_run_fails_with_the_reason(command: str, reason: str) -> None:
    result = await result_of_test(AlertSettings(command=command))
    assert result.outcome == Outcome.FAILED
    assert bool(re.search(reason, result.text)) is True


@pytest.mark.slow
def test_command_exiting_before_input_succeeds_on_uvloop(monkeypatch: pytest.MonkeyPatch) -> None:
    with asyncio.Runner(loop_factory=import_uvloop().new_event_loop) as runner:
        start = runner.get_loop().subprocess_exec

        async def start_slowly(*arguments: Any, **options: Any) -> Any:
            transport, process = await start(*arguments, **options)
            await process.has_exited.wait()
            return transport, process

        monkeypatch.setattr(runner.get_loop(), "subprocess_exec", start_slowly)
        assert runner.run(result_of_test(AlertSettings(command="true"))).text == "true exited with code 0."


@pytest.mark.parametrize("command", [f"TOKEN={KEY} page", f"https://chat.example/{KEY}"])
async def test_secret_in_place_of_the_program_is_not_repeated(command: str) -> None:
    result = await result_of_test(AlertSettings(command=command))
    assert result.text == "The command does not begin with a program."


async def test_command_needs_no_disk_space(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", "no-such-folder")
    result = await result_of_test(AlertSettings(command=python("import json, sys; json.load(sys.stdin)")))
    assert result.outcome is Outcome.OK


async def test_unexpected_error_is_reported_without_its_message(chat: Chat, monkeypatch: pytest.MonkeyPatch) -> None:
    def record(_notification: Notification) -> None:
        raise RuntimeError(KEY)

    monkeypatch.setattr(channels, "notification_record", record)
    result = await result_of_test(AlertSettings(webhook=chat.url))
    assert result.text == "Delivery failed because of an internal error (RuntimeError)."
