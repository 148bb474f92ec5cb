"""Notifications over a real HTTP server and real processes."""

import asyncio
import logging
import shlex
import sys
import tempfile
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer
from msgspec.structs import replace

from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.timestamps import NS, parse_timestamp
from helios_desktop.core.monitor import notifications
from helios_desktop.core.monitor.alerting import notifying
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.monitor.notifications import (
    MAX_QUEUED,
    RETRY_S,
    AlertChannel,
    ChannelResult,
    Notification,
    Notifier,
    notification_record,
)
from helios_desktop.core.sources.check_results import Outcome
from tests.core.monitor.test_alerting import ClusterWithMonitor

KEY = "SECRET-KEY"
SINCE_NS = parse_timestamp("2026-12-23T21:20:00Z") or 0
LOST = Notification("prod-eu", "PROD", "7", False, Severity.CRITICAL, "No leader.", SINCE_NS)
RESOLVED = replace(LOST, is_resolved=True, until_ns=SINCE_NS + 185 * NS)


@pytest.fixture(autouse=True)
def environment(monkeypatch: pytest.MonkeyPatch) -> None:
    """Remove proxy settings of the machine that runs the tests."""
    for name in ("http_proxy", "https_proxy", "all_proxy", "no_proxy"):
        monkeypatch.delenv(name, raising=False)
        monkeypatch.delenv(name.upper(), raising=False)


class Chat:
    """A server with a webhook. It sends the `responses` one after another, and then 200.

    is_broken: it responds with 500 to active incidents
    """

    def __init__(self) -> None:
        self.is_broken = False
        self.responses: deque[web.Response] = deque()
        self.bodies: asyncio.Queue[dict[str, str | None]] = asyncio.Queue()
        self.paths: list[str] = []
        app = web.Application()
        app.router.add_route("*", "/{path:.*}", self._respond)
        self.server = TestServer(app)

    @property
    def url(self) -> str:
        """The URL of the webhook."""
        return str(self.server.make_url(f"/hooks/{KEY}?token={KEY}"))

    async def _respond(self, request: web.Request) -> web.Response:
        self.paths.append(request.path_qs)
        assert request.content_type == "application/json"
        body = await request.json()
        self.bodies.put_nowait(body)
        if self.is_broken and body["status"] == "active":
            return web.Response(status=500)
        return self.responses.popleft() if self.responses else web.Response(text="ok")


@pytest.fixture
async def chat() -> AsyncIterator[Chat]:
    chat = Chat()
    async with chat.server:
        yield chat


class SleepClock:
    """A clock that only advances while someone sleeps. `slept_s` has the length of each sleep."""

    def __init__(self) -> None:
        self.now = 0
        self.slept_s: list[float] = []

    def now_ns(self) -> int:
        """Return the time."""
        return self.now

    async def sleep(self, seconds: float) -> None:
        """Advance without waiting."""
        self.slept_s.append(seconds)
        self.now += int(seconds * NS)
        await asyncio.sleep(0)


@asynccontextmanager
async def running(settings: AlertSettings, **clock: Any) -> AsyncIterator[Notifier]:
    notifier = Notifier(lambda: settings, **clock)
    task = asyncio.create_task(notifier.run())
    try:
        yield notifier
    finally:
        task.cancel()
        await asyncio.wait({task})
    assert task.cancelled()


def python(code: str, *arguments: object) -> str:
    """Return the command that runs this code."""
    return shlex.join([sys.executable, "-c", code, *map(str, arguments)])


async def result_of_test(settings: AlertSettings) -> ChannelResult:
    (result,) = await Notifier(lambda: settings).send_test()
    return result


def test_json_has_a_text_for_chats_and_structured_fields() -> None:
    assert notification_record(LOST) == {
        "text": "Critical: prod-eu (PROD): No leader. Since 2026-12-23 21:20:00 UTC.",
        "id": "7",
        "status": "active",
        "severity": "critical",
        "cluster": "prod-eu",
        "environment": "PROD",
        "summary": "No leader.",
        "since": "2026-12-23T21:20:00.000000000Z",
        "until": None,
    }
    resolved = notification_record(replace(RESOLVED, environment=""))
    assert resolved["text"] == "Resolved: prod-eu: No leader. It lasted 3 min 5 s."
    assert (resolved["status"], resolved["until"]) == ("resolved", "2026-12-23T21:23:05.000000000Z")


async def test_webhook_gets_notifications_in_order(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        assert [await chat.bodies.get(), await chat.bodies.get()] == list(map(notification_record, (LOST, RESOLVED)))
    assert chat.paths == [f"/hooks/{KEY}?token={KEY}"] * 2


async def test_names_from_the_cluster_cannot_mention_or_link_in_a_chat(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as notifier:
        notifier.send(replace(LOST, text="<!channel> @all\n<http://evil.example|node1> failed."))
        body = await chat.bodies.get()
    assert "&lt;!channel&gt; @\u200ball &lt;http" in (body["text"] or "")
    assert body["summary"] == "<!channel> @all <http://evil.example|node1> failed."


async def test_temporary_errors_are_retried_and_retry_after_is_respected(chat: Chat) -> None:
    chat.responses += [web.Response(status=503), web.Response(status=429, headers={"Retry-After": "40"})]
    clock = SleepClock()
    async with running(AlertSettings(webhook=chat.url), now_ns=clock.now_ns, sleep=clock.sleep) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        assert [(await chat.bodies.get())["status"] for _attempt in range(4)] == ["active"] * 3 + ["resolved"]
    first_s, second_s = clock.slept_s
    assert first_s < 40 <= second_s


async def test_rejected_notification_is_dropped_without_a_retry(chat: Chat, caplog: pytest.LogCaptureFixture) -> None:
    chat.responses.append(web.Response(status=404, text=f"unknown hook {KEY}"))
    clock = SleepClock()
    async with running(AlertSettings(webhook=chat.url), now_ns=clock.now_ns, sleep=clock.sleep) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        assert [(await chat.bodies.get())["status"] for _attempt in range(2)] == ["active", "resolved"]
    assert clock.slept_s == []
    assert "404 Not Found" in caplog.text
    assert KEY not in caplog.text


async def test_notification_is_dropped_after_the_retry_period(chat: Chat, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO, "helios_desktop")
    chat.is_broken = True
    clock = SleepClock()
    async with running(AlertSettings(webhook=chat.url), now_ns=clock.now_ns, sleep=clock.sleep) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        while (await chat.bodies.get())["status"] == "active":
            pass
    assert RETRY_S - 35 < sum(clock.slept_s) <= RETRY_S
    assert "dropped" in caplog.text
    assert KEY not in caplog.text


async def test_broken_webhook_does_not_delay_the_command(chat: Chat) -> None:
    code = """
import sys
from urllib.request import Request, urlopen
urlopen(Request(sys.argv[1], sys.stdin.buffer.read(), {"Content-Type": "application/json"})).close()
"""
    never = asyncio.Event()

    async def sleep(_seconds: float) -> None:
        await never.wait()

    settings = AlertSettings(webhook=f"http://127.0.0.1:1/{KEY}", command=python(code, chat.url))
    async with running(settings, sleep=sleep) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        assert [await chat.bodies.get(), await chat.bodies.get()] == list(map(notification_record, (LOST, RESOLVED)))


async def test_full_queue_drops_the_oldest_notification(chat: Chat, caplog: pytest.LogCaptureFixture) -> None:
    async with running(AlertSettings(webhook=chat.url)) as notifier:
        for number in range(MAX_QUEUED + 1):
            notifier.send(replace(LOST, id=str(number)))
        assert (await chat.bodies.get())["id"] == "1"
    assert "dropped the oldest" in caplog.text


async def test_redirect_is_not_followed(chat: Chat) -> None:
    chat.responses.append(web.Response(status=307, headers={"Location": "/other"}))
    result = await result_of_test(AlertSettings(webhook=chat.url))
    assert (result.outcome, result.text) == (
        Outcome.FAILED,
        "127.0.0.1 redirects to another address (307 Temporary Redirect).",
    )
    assert len(chat.paths) == 1


async def test_webhook_goes_through_the_proxy_from_the_environment(chat: Chat, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTP_PROXY", str(chat.server.make_url("/")))
    result = await result_of_test(AlertSettings(webhook=f"http://chat.invalid/hooks/{KEY}"))
    assert (result.outcome, result.text) == (Outcome.OK, "Delivered to chat.invalid.")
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
    assert await Notifier(AlertSettings).send_test() == ()
    settings = AlertSettings(webhook=chat.url, command=python("raise SystemExit(3)"))
    webhook, command = await Notifier(lambda: settings).send_test()
    assert (webhook.step, webhook.outcome, webhook.text) == (
        AlertChannel.WEBHOOK,
        Outcome.OK,
        "Delivered to 127.0.0.1.",
    )
    assert (command.step, command.outcome) == (AlertChannel.COMMAND, Outcome.FAILED)
    assert command.text == f"{sys.executable} failed with exit code 3."
    assert "test notification" in str(chat.bodies.get_nowait()["text"])


async def test_command_gets_environment_variables_and_its_output_is_logged_shortened(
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


async def test_command_that_hangs_is_stopped(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notifications, "COMMAND_TIMEOUT_S", 0.0)
    result = await result_of_test(AlertSettings(command=python("import threading; threading.Event().wait()")))
    assert (result.outcome, "was stopped" in result.text) == (Outcome.FAILED, True)


@pytest.mark.parametrize(
    ("command", "reason"),
    [("no-such-program", "No such file"), ("page 'raft", "quote"), ("page \0", "invalid characters"), ("/", "denied")],
)
async def test_command_that_cannot_run_fails_with_the_reason(command: str, reason: str) -> None:
    result = await result_of_test(AlertSettings(command=command))
    assert (result.outcome, reason in result.text) == (Outcome.FAILED, True)


async def test_incident_of_a_monitored_cluster_reaches_the_webhook(chat: Chat) -> None:
    cluster = ClusterWithMonitor(AlertSettings())
    async with notifying(AlertSettings(webhook=chat.url)) as alerting:
        alerting.follow(cluster.monitor)
        cluster.run(20, but=("node3",))
        active = await chat.bodies.get()
        cluster.run(20)
        resolved = await chat.bodies.get()
    assert (active["status"], active["cluster"], active["severity"]) == ("active", "Test", "warning")
    assert str(active["summary"]).startswith("node3 is stopped.")
    assert (resolved["status"], resolved["id"], resolved["since"]) == ("resolved", active["id"], active["since"])


async def test_each_of_several_gateways_reports_that_its_recording_failed(
    chat: Chat, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Monitor, "recording", RecordingStatus(problem="disk full"))
    cluster = ClusterWithMonitor(AlertSettings())
    async with notifying(AlertSettings(webhook=chat.url), is_sending=lambda: False) as alerting:
        alerting.follow(cluster.monitor)
        cluster.run(20, but=("node3",))
        assert (await chat.bodies.get())["summary"] == "Not recording: disk full."
    assert chat.bodies.empty()


async def test_command_needs_no_disk_space(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tempfile, "tempdir", "no-such-folder")
    result = await result_of_test(AlertSettings(command=python("import json, sys; json.load(sys.stdin)")))
    assert result.outcome is Outcome.OK


async def test_unexpected_error_of_one_delivery_ends_no_other(
    chat: Chat, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def record(notification: Notification) -> dict[str, str | None]:
        if notification is LOST:
            raise RuntimeError(KEY)
        return notification_record(notification)

    monkeypatch.setattr(notifications, "notification_record", record)
    clock = SleepClock()
    async with running(AlertSettings(webhook=chat.url), now_ns=clock.now_ns, sleep=clock.sleep) as notifier:
        notifier.send(LOST)
        notifier.send(RESOLVED)
        assert (await asyncio.wait_for(chat.bodies.get(), 60))["status"] == "resolved"
    assert "internal error (RuntimeError)" in caplog.text
    assert KEY not in caplog.text
