"""Sends notifications about incidents to a webhook and to a command, so that they arrive without a window.

The URL of a webhook is a secret: anyone who knows it can post to the channel. Errors and the log contain only its host.
"""

import asyncio
import errno
import logging
import os
import random
import shlex
import shutil
import time
from asyncio import Queue
from collections.abc import Awaitable, Callable, Mapping
from contextlib import closing, suppress
from enum import StrEnum
from functools import partial
from http.client import responses
from pathlib import Path
from subprocess import STDOUT
from typing import Final, cast

import msgspec
from msgspec import Struct
from yarl import URL

from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.formatting import TimeStyle, age_text, date_time_text, plain_numbers
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.model.timestamps import NS, format_timestamp
from helios_desktop.core.sources.address import Address
from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.sources.failures import TOO_MANY_REQUESTS, CallError, detail_of, explain
from helios_desktop.core.sources.retry import Backoff
from helios_desktop.core.system.root import UntrustedError, check_trusted
from helios_desktop.core.system.tasks import error_name, keep_running

RETRY_S: Final = 600.0
"""How long a notification is retried."""
COMMAND_TIMEOUT_S: Final = 30.0
MAX_QUEUED: Final = 1_000
"""Per channel. If more are waiting, the oldest is dropped."""
_MAX_TEXT_CHARACTERS: Final = 1_000
_MAX_OUTPUT_BYTES: Final = 1_000
_LAST_OUTPUT_S: Final = 1.0
"""How long output is read after a command has exited. A process that it started can keep the pipe open."""
_WEBHOOK_TIMEOUT_S: Final = 15.0
_NO_RESOURCES: Final = frozenset({errno.EAGAIN, errno.EMFILE, errno.ENFILE, errno.ENOMEM})
_REQUEST_TIMEOUT: Final = 408
_CHAT_ESCAPES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", "@": "@\u200b"})
"""Without these, the name of a node could contain a link or notify everyone, as `<!channel>` and `@all` do."""

_log = logging.getLogger(__name__)


class Notification(Struct, frozen=True):
    """What is sent when an incident begins, changes or is resolved.

    cluster:     its name
    environment: its label, such as PROD; "" for none
    id:          the same for all notifications of one incident
    text:        one sentence, without the name of the cluster
    since_ns:    when the incident began, in nanoseconds since the epoch
    until_ns:    when it was resolved; None if it is active
    """

    cluster: str
    environment: str
    id: str
    is_resolved: bool
    severity: Severity
    text: str
    since_ns: int
    until_ns: int | None = None


class AlertChannel(StrEnum):
    """Where notifications are sent. Programs read the values; they are also the names of the settings."""

    WEBHOOK = "webhook"
    COMMAND = "command"


def channel_name(channel: AlertChannel) -> str:
    """Return the name of a channel as the user sees it."""
    return channel.capitalize()


class ChannelResult(Struct, frozen=True):
    """The result of a test at one channel.

    took_s: its duration
    text:   a whole sentence: what happened
    advice: the next step for the user, "" for none
    """

    step: AlertChannel
    outcome: Outcome
    took_s: float
    text: str
    advice: str = ""


class _DeliveryError(Exception):
    """A notification was not delivered. The message is a sentence without secrets.

    advice:        the next step for the user
    is_temporary:  whether to retry
    retry_after_s: how long the server asks to wait
    """

    def __init__(self, sentence: str, advice: str, *, is_temporary: bool = False, retry_after_s: float = 0.0) -> None:
        super().__init__(sentence)
        self.advice = advice
        self.is_temporary = is_temporary
        self.retry_after_s = retry_after_s


class Notifier:
    """Sends notifications to the webhook and the command in the settings.

    Each channel gets them in order, one after another, independently of the other one. What fails is retried for
    `RETRY_S`, then logged and dropped. So a channel can get a notification twice, if its response was lost.
    """

    def __init__(
        self,
        settings: Callable[[], AlertSettings],
        *,
        now_ns: Callable[[], int] = time.monotonic_ns,
        sleep: Callable[[float], Awaitable[object]] = asyncio.sleep,
    ) -> None:
        """`settings` is called for each attempt, so that changes take effect immediately."""
        self._settings = settings
        self._now_ns = now_ns
        self._sleep = sleep
        self._queues: Mapping[AlertChannel, Queue[tuple[int, Notification]]] = {
            channel: Queue(MAX_QUEUED) for channel in AlertChannel
        }

    def send(self, notification: Notification) -> None:
        """Queue a notification for `run`. Call this on the event loop. Never blocks or raises."""
        for channel, queue in self._queues.items():
            if queue.full():
                queue.get_nowait()
                _log.warning("%s: too many notifications are waiting; dropped the oldest", channel)
            queue.put_nowait((self._now_ns(), notification))

    async def run(self) -> None:
        """Deliver notifications until cancelled."""
        async with asyncio.TaskGroup() as group:
            for channel in AlertChannel:
                group.create_task(keep_running(partial(self._deliver_all, channel), f"the alert {channel}"))

    async def send_test(self) -> tuple[ChannelResult, ...]:
        """Send a test notification once, and return one result per channel that is set. Does not need `run`."""
        now_ns = time.time_ns()
        test = Notification(
            "Helios Desktop", "TEST", "test", False, Severity.INFO, "This is a test notification.", now_ns
        )
        channels = [channel for channel in AlertChannel if self._setting(channel)]
        return tuple(await asyncio.gather(*(self._test(channel, test) for channel in channels)))

    def _setting(self, channel: AlertChannel) -> str:
        settings = self._settings()
        return (settings.webhook if channel is AlertChannel.WEBHOOK else settings.command).strip()

    async def _test(self, channel: AlertChannel, notification: Notification) -> ChannelResult:
        started = time.monotonic()
        outcome, advice = Outcome.OK, ""
        try:
            text = await self._deliver(channel, notification)
        except _DeliveryError as error:
            outcome, text, advice = Outcome.FAILED, str(error), error.advice
        return ChannelResult(channel, outcome, time.monotonic() - started, text, advice)

    async def _deliver_all(self, channel: AlertChannel) -> None:
        while True:
            queued_ns, notification = await self._queues[channel].get()
            backoff = Backoff(random.SystemRandom())
            while True:
                try:
                    await self._deliver(channel, notification)
                    break
                except _DeliveryError as error:
                    now_ns = self._now_ns()
                    backoff.after_failure(now_ns, error.retry_after_s)
                    if not error.is_temporary or backoff.retry_ns > queued_ns + RETRY_S * NS:
                        _log.warning("%s: notification dropped after attempt %d: %s", channel, backoff.failures, error)
                        break
                    _log.info("%s: attempt %d failed: %s", channel, backoff.failures, error)
                await self._sleep((backoff.retry_ns - now_ns) / NS)

    async def _deliver(self, channel: AlertChannel, notification: Notification) -> str:
        """Return a sentence that says what happened, "" if the channel is not set. Raises `_DeliveryError`."""
        setting = self._setting(channel)
        if not setting:
            return ""
        try:
            return await (_post if channel is AlertChannel.WEBHOOK else _run)(
                setting, notification_record(notification)
            )
        except _DeliveryError:
            raise
        except Exception as error:  # noqa: BLE001 - its message is not logged, because it can contain the URL
            sentence = f"Delivery failed because of an internal error ({error_name(error)})."
            raise _DeliveryError(sentence, "If it persists, please report this bug.", is_temporary=True) from None


def notification_record(notification: Notification) -> dict[str, str | None]:
    """Return the notification as a JSON object. Its keys are a contract. Times are RFC 3339 in UTC.

    `text` is complete, so that it can be read in a chat; `summary` is the sentence without cluster, state and times.
    """
    # Each value is one line without control characters, because it also becomes an environment variable.
    cluster, environment, incident, summary = (
        detail_of(text, _MAX_TEXT_CHARACTERS)
        for text in (notification.cluster, notification.environment, notification.id, notification.text)
    )
    since_ns, until_ns = notification.since_ns, notification.until_ns
    name = f"{cluster} ({environment})" if environment else cluster
    if notification.is_resolved:
        text = f"Resolved: {name}: {summary}"
        if until_ns is not None:
            text = f"{text} It lasted {plain_numbers(age_text(until_ns - since_ns))}."
    else:
        since = date_time_text(since_ns, TimeStyle.UTC, with_zone=True)
        text = f"{notification.severity.name.capitalize()}: {name}: {summary} Since {since}."
    return {
        "text": text,
        "id": incident,
        "status": "resolved" if notification.is_resolved else "active",
        "severity": notification.severity.name.lower(),
        "cluster": cluster,
        "environment": environment or None,
        "summary": summary,
        "since": format_timestamp(since_ns),
        "until": None if until_ns is None else format_timestamp(until_ns),
    }


async def _post(webhook: str, record: Mapping[str, str | None]) -> str:
    """Post the record to the URL `webhook`. A redirect is an error, so that the body is sent to no other host."""
    # aiohttp takes 0.2 s to import, so it is imported when there is something to send.
    import aiohttp  # noqa: PLC0415 - see above

    from helios_desktop.core.sources.http import parse_retry_after  # noqa: PLC0415 - see above
    from helios_desktop.core.sources.network_errors import failure_of_request  # noqa: PLC0415 - see above
    from helios_desktop.core.sources.proxies import proxy_of  # noqa: PLC0415 - see above

    try:
        url = URL(webhook)
        address = Address("https" if url.scheme == "https" else "http", url.host or "", url.port or 80)
    except ValueError:
        raise _DeliveryError("The URL of the webhook is invalid.", "Copy it again.") from None
    body = msgspec.json.encode({**record, "text": (record["text"] or "").translate(_CHAT_ESCAPES)})
    proxy = None
    try:
        proxy = proxy_of(address)
        async with (
            asyncio.timeout(_WEBHOOK_TIMEOUT_S),
            aiohttp.ClientSession(cookie_jar=aiohttp.DummyCookieJar()) as http,
            http.post(
                url,
                data=body,
                headers={"Content-Type": "application/json", "User-Agent": "helios-desktop"},
                proxy=proxy,
                allow_redirects=False,
            ) as response,
        ):
            status, retry_after_s = response.status, parse_retry_after(response.headers)
    except CallError as error:
        failure = error.failure
    except (aiohttp.ClientError, OSError, UnicodeError) as error:
        failure = failure_of_request(error, address, proxy)
    else:
        _check_status(address.host, status, retry_after_s)
        return f"Delivered to {address.host}."
    message = explain(failure.cause, failure.detail, "webhook")
    if failure.cause is Cause.TLS:
        advice = "Check the URL. If the certificate is from your own CA, set SSL_CERT_FILE to its file."
        raise _DeliveryError(message.sentence, advice, is_temporary=True)
    if failure.cause is Cause.NOT_HELIOS:
        raise _DeliveryError(f"The response of {address.host} is not HTTP.", "Check the port.")
    raise _DeliveryError(message.sentence, message.next_step, is_temporary=True)


def _check_status(host: str, status: int, retry_after_s: float) -> None:
    """Raise `_DeliveryError` unless the HTTP status means success."""
    if 200 <= status < 300:
        return
    # The body is not quoted, because it can repeat the URL.
    answer = f"{status} {responses.get(status, '')}".rstrip()
    if 300 <= status < 400:
        raise _DeliveryError(f"{host} redirects to another address ({answer}).", "Use the URL of that address.")
    if status >= 500 or status in {_REQUEST_TIMEOUT, TOO_MANY_REQUESTS}:
        sentence = f"{host} cannot accept the notification now ({answer})."
        raise _DeliveryError(sentence, "Try again later.", is_temporary=True, retry_after_s=retry_after_s)
    advice = "Check the URL, and that the webhook still exists."
    raise _DeliveryError(f"{host} rejected the notification ({answer}).", advice)


class _CommandProtocol(asyncio.SubprocessProtocol):
    """Keeps the beginning of what a command prints. Pipes, unlike temporary files, also work if the disk is full."""

    def __init__(self) -> None:
        self.output = b""
        self.has_exited = asyncio.Event()
        self.is_output_closed = asyncio.Event()

    def pipe_data_received(self, _fd: int, data: bytes) -> None:
        self.output += data[: _MAX_OUTPUT_BYTES - len(self.output)]

    def pipe_connection_lost(self, fd: int, _error: Exception | None) -> None:
        if fd == 1:
            self.is_output_closed.set()

    def process_exited(self) -> None:
        self.has_exited.set()


async def _run(command: str, record: Mapping[str, str | None]) -> str:
    """Run the command with the record as JSON on standard input, and in the environment. Log what it prints."""
    try:
        arguments = shlex.split(command)
    except ValueError:
        raise _DeliveryError("The command has an unclosed quote.", "Correct it in the settings.") from None
    program = arguments[0]
    environment = {f"HELIOS_{key.upper()}": value or "" for key, value in record.items()}
    try:
        if found := shutil.which(program):
            check_trusted(Path(found))
        transport, process = await asyncio.get_running_loop().subprocess_exec(
            _CommandProtocol, *arguments, stderr=STDOUT, env={**os.environ, **environment}
        )
    except UntrustedError as error:
        raise _DeliveryError(
            f"Cannot run {program}: {error}.", "Copy it to a folder that only root can change."
        ) from None
    except (OSError, ValueError) as error:
        number = error.errno if isinstance(error, OSError) else None
        reason = os.strerror(number) if number else "invalid characters"
        raise _DeliveryError(
            f"Cannot run {program}: {reason}.",
            "Use the full path of a program, and make sure that you can execute it.",
            is_temporary=number in _NO_RESOURCES,
        ) from None
    try:
        with closing(transport):  # kills the command if it still runs
            stdin = cast("asyncio.WriteTransport", transport.get_pipe_transport(0))
            stdin.write(msgspec.json.encode(record))
            stdin.close()
            async with asyncio.timeout(COMMAND_TIMEOUT_S):
                await process.has_exited.wait()
            with suppress(TimeoutError):
                async with asyncio.timeout(_LAST_OUTPUT_S):
                    await process.is_output_closed.wait()
    except TimeoutError:
        sentence = f"{program} did not exit within {age_text(COMMAND_TIMEOUT_S * NS)}, and was stopped."
        raise _DeliveryError(sentence, "Run it in a terminal to see what it waits for.", is_temporary=True) from None
    finally:
        await process.has_exited.wait()
        if printed := detail_of(process.output.decode(errors="replace")):
            _log.info("%s printed: %s", program, printed)
    code = transport.get_returncode()
    if code:
        raise _DeliveryError(
            f"{program} failed with exit code {code}.",
            "Run it in a terminal, or see its output in the log.",
            is_temporary=True,
        )
    return f"{program} exited with code 0."
