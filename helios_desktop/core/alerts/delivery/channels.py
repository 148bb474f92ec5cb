"""Deliver a single notification to a webhook or command. Scheduling and retries are handled by `Notifier`.

Webhook and heartbeat URLs are secrets, since anyone who has one can post to it. Errors and logs include only the host.
"""

import asyncio
import logging
import os
import re
import shutil
import time
from collections.abc import Awaitable, Iterator, Mapping
from contextlib import closing, contextmanager
from enum import StrEnum
from http import HTTPStatus
from pathlib import Path
from subprocess import STDOUT
from typing import Annotated, Final, Literal, cast

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace
from yarl import URL

from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.model.event import cause_text
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.check_results import Outcome
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import TOO_MANY_REQUESTS, CallError, detail_of, status_text
from helios_desktop.core.text.formatting import TimeStyle, age_text, date_time_text, length_text, plain_numbers
from helios_protocol.timestamps import NS, EpochNs, format_timestamp
from helios_system.compat import IS_WINDOWS, NO_CONSOLE_WINDOW, find_windows_program, os_error_message, split_command
from helios_system.root_safety import UntrustedError, check_trusted
from helios_system.sockets import client_socket
from helios_system.tasks import error_name
from helios_system.timeouts import lag_tolerant_timeout, wait_at_most

COMMAND_TIMEOUT_S: Final = 30.0
_MAX_TEXT_CHARACTERS: Final = 1_000
_MAX_OUTPUT_BYTES: Final = 1_000
_LAST_OUTPUT_S: Final = 1.0
"""Timeout for draining a command's output after it exits, since a child process may keep the pipe open."""
_WEBHOOK_TIMEOUT_S: Final = 15.0
_REQUEST_TIMEOUT: Final = 408
_CHAT_ESCAPES: Final = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;"})
_CHAT_MARKUP: Final = re.compile(r"[@#~\]]|:(?=/|[^\W\d])|\.(?=[^\W\d])")
"""Characters that chat services parse as mentions, channels or links: `@all`, `[a](b)`, `https://`, `example.com`."""
_LINK: Final = re.compile(r":(?=//)|\bwww(?=\.)", re.IGNORECASE)
"""Pattern that finds URLs in notification text, for both the webhook and the command.

The text is untrusted: it contains names chosen by servers, and may come from another recorder. A zero-width space is
therefore inserted after each match, so that the URL is not rendered as a link.
"""
_NOT_A_PROGRAM: Final = re.compile(r"\w+=|https?://")
"""Pattern for an alert command that mistakenly starts with `NAME=value` or a URL instead of a program.

The value or URL could contain a secret, so the error message must not quote it.
"""
_Time = Annotated[EpochNs, Meta(ge=0, le=2**63 - 1)]

_log = logging.getLogger(__name__)


class Notification(Struct, frozen=True):
    """A message that announces an alert, an update to it, or its resolution. Also used for reminders.

    Attributes:
        cluster: The cluster's name.
        environment: The cluster's label, such as PROD, or "".
        id: Unique alert ID, shared by all notifications for the alert.
        severity: The highest severity of the alert so far.
        text: One-sentence summary, without the cluster name.
        since_ns: Start time of the condition, in nanoseconds since the epoch.
        until_ns: Resolution time, or None while the alert is active.
        repeat: 0 for the first notification, and higher for each update or reminder.
        is_end_seen: Whether the monitor saw the condition end. If not, `until_ns` is only an upper bound.
        is_withdrawn: Whether an edit or a lack of values ended the alert, so that the condition may still hold.
        nodes: All members mentioned in the alert's notifications so far.
        troubles: Names of the problems announced so far, such as "outage 2" for the alert's second outage.
    """

    cluster: str
    environment: str
    id: str
    severity: Severity
    text: str
    since_ns: _Time
    until_ns: _Time | None = None
    repeat: Annotated[int, Meta(ge=0, le=2**31)] = 0
    is_end_seen: bool = True
    nodes: frozenset[str] = frozenset()
    troubles: frozenset[str] = frozenset()
    is_withdrawn: bool = False


class AlertChannel(StrEnum):
    """A notification destination. The values appear in JSON output and match the setting names."""

    WEBHOOK = "webhook"
    COMMAND = "command"


Destination = AlertChannel | Literal["heartbeat"]
"""A destination that can be tested. The heartbeat is not a channel, because it receives no alerts."""


def channel_name(channel: Destination) -> str:
    """Return a channel's display name, such as "Webhook"."""
    return channel.capitalize()


class ChannelResult(Struct, frozen=True):
    """The result of sending a test notification to one channel, or a test heartbeat.

    Attributes:
        step: The destination that was tested.
        outcome: OK if the notification was delivered, otherwise FAILED.
        took_s: Duration of the attempt.
        text: User-facing result message.
        advice: Suggested fix, a side effect of the test, or "".
    """

    step: Destination
    outcome: Outcome
    took_s: float
    text: str
    advice: str = ""


class DeliveryError(Exception):
    """Raised when a notification cannot be delivered.

    Args:
        summary: Error message, free of secrets, such as "The command has an unclosed quote."
        advice: Suggested fix, such as "Correct it in the settings."
        retry_after_s: The server's Retry-After delay, or 0 if absent.
        cause: A phrase for recordings and exports, such as `HTTP 503`. Unlike `summary`, it must not name the host or
            the program: build it only from constants and numbers.
    """

    def __init__(self, summary: str, advice: str, retry_after_s: float = 0.0, *, cause: str = "") -> None:
        super().__init__(summary)
        self.cause = cause
        self.advice = advice
        self.retry_after_s = retry_after_s


class _Wording(Struct, frozen=True, kw_only=True):
    """The parts of an HTTP error message that differ between the webhook and the heartbeat.

    Attributes:
        setting: The name of the setting that contains the URL.
        server: The noun for the receiver.
        payload: The noun for what is posted.
        url_advice: Advice for a client error.
        body_advice: Advice for status 400 or 422, or "" if these are no sign of a problem with the body.
    """

    setting: str
    server: str
    payload: str
    url_advice: str
    body_advice: str = ""


_WEBHOOK: Final = _Wording(
    setting="webhook",
    server="webhook",
    payload="notification",
    url_advice="Check the URL, and that the webhook still exists.",
    body_advice="It may expect other JSON. For Discord, end the URL with /slack. Otherwise, use a command instead.",
)
_HEARTBEAT: Final = _Wording(
    setting="heartbeat",
    server="heartbeat service",
    payload="heartbeat",
    url_advice="Check the heartbeat URL, and that the dead man's switch still exists.",
)


def channels_of(settings: AlertSettings) -> dict[AlertChannel, str]:
    """Map each configured channel to its URL or command line."""
    targets = {AlertChannel.WEBHOOK: settings.webhook.strip(), AlertChannel.COMMAND: settings.command.strip()}
    return {channel: target for channel, target in targets.items() if target}


async def deliver(channel: AlertChannel, settings: AlertSettings, notification: Notification) -> str:
    """Send a notification once, without retrying.

    Waits for the webhook's response (timeout 15 s), or for the command to exit (it is killed after 30 s).

    Args:
        channel: The destination, which must be configured in `settings`.
        settings: Settings containing the webhook URL or command line.
        notification: The notification to send. A command receives it as JSON on standard input, and in `HELIOS_*`
            environment variables.

    Returns:
        A user-facing confirmation, such as `Delivered to example.com.`

    Raises:
        DeliveryError: Delivery failed for any reason.
    """
    with _hiding_internal_errors():
        target = channels_of(settings)[channel]
        record = notification_record(notification)
        if channel is AlertChannel.COMMAND:
            return await _run(target, record)
        return await _post(target, {**record, "text": _for_chat(str(record["text"]))}, _WEBHOOK)


async def send_heartbeat(url: str) -> str:
    """Post an empty JSON object to `url`, and wait for the response, without retrying.

    Returns:
        A user-facing confirmation, such as `Delivered to example.com.`

    Raises:
        DeliveryError: The request failed, timed out after 15 s, or the status was not 2xx.
    """
    with _hiding_internal_errors():
        return await _post(url, {}, _HEARTBEAT)


@contextmanager
def _hiding_internal_errors() -> Iterator[None]:
    try:
        yield
    except DeliveryError:
        raise
    except Exception as error:  # noqa: BLE001 - its message is not logged, because it may contain the URL
        summary = f"Delivery failed because of an internal error ({error_name(error)})."
        raise DeliveryError(summary, "If it persists, please report this bug.", cause="internal error") from None


async def send_test(settings: AlertSettings) -> tuple[ChannelResult, ...]:
    """Send a test notification to all configured channels concurrently, without retries.

    Returns:
        One result per channel. A failure or a timeout (webhook 15 s, command 30 s) is a FAILED result, not an
        exception.
    """
    now_ns = time.time_ns()
    test = Notification(
        cluster="Helios Desktop",
        environment="TEST",
        id=f"test-{now_ns // NS}",
        severity=Severity.INFO,
        text="This is a test notification.",
        since_ns=now_ns,
    )

    attempts = (_result_of(channel, deliver(channel, settings, test)) for channel in channels_of(settings))
    return tuple(await asyncio.gather(*attempts))


async def send_test_heartbeat(url: str) -> ChannelResult:
    """Post one heartbeat, without retries. A failure is a FAILED result, not an exception.

    This arms a new dead man's switch, which does not alert before its first heartbeat.
    """
    result = await _result_of("heartbeat", send_heartbeat(url))
    if result.outcome is Outcome.FAILED:
        return result
    return replace(result, advice="This arms the dead man's switch: it will alert unless a recorder keeps posting.")


async def _result_of(step: Destination, delivery: Awaitable[str]) -> ChannelResult:
    started = time.perf_counter()
    try:
        text = await delivery
    except DeliveryError as error:
        return ChannelResult(step, Outcome.FAILED, time.perf_counter() - started, str(error), error.advice)
    return ChannelResult(step, Outcome.OK, time.perf_counter() - started, text)


def notification_record(notification: Notification) -> dict[str, str | int | None]:
    """Build the JSON payload for the webhook and the command. Its keys are a stable public interface.

    Returns:
        An object with `text` (the complete message, for chat), `id`, `status` ("active" or "resolved"), `severity`,
        `repeat`, `cluster`, `environment` (or None), `summary` (the message without cluster, state and times), `since`
        and `until` (None while active, or if the end was not seen). Times are RFC 3339 in UTC.
    """
    # Each value is one line without control characters, because it also becomes an environment variable.
    cluster, environment, alert_id, summary = (
        detail_of(text, _MAX_TEXT_CHARACTERS)
        for text in (notification.cluster, notification.environment, notification.id, notification.text)
    )

    since_ns = notification.since_ns
    until_ns = notification.until_ns
    name = f"{cluster} ({environment})" if environment else cluster
    if until_ns is not None:
        duration = plain_numbers(length_text(since_ns, until_ns))
        if notification.is_end_seen:
            ending = f"Total duration: {duration}."  # the summary may end with a shorter outage or pause
        elif notification.is_withdrawn:
            ending = f"The alert is closed after {duration}; no recovery was observed."
        else:
            ending = f"This condition no longer applies. Its end was not observed; it lasted at most {duration}."
        text = f"Resolved: {name}: {summary} {ending}"
    else:
        since = date_time_text(since_ns, TimeStyle.UTC, with_zone=True)
        label = notification.severity.name.capitalize()
        if notification.repeat:
            label += " (update)"
        text = f"{label}: {name}: {summary} Since {since}."

    return {
        "text": _LINK.sub("\\g<0>\u200b", text),
        "id": alert_id,
        "status": "active" if until_ns is None else "resolved",
        "severity": notification.severity.name.lower(),
        "repeat": notification.repeat,
        "cluster": cluster,
        "environment": environment or None,
        "summary": summary,
        "since": format_timestamp(since_ns),
        "until": None if until_ns is None or not notification.is_end_seen else format_timestamp(until_ns),
    }


async def _post(target: str, record: Mapping[str, str | int | None], wording: _Wording) -> str:
    """POST `record` to the URL `target` as JSON, and return a confirmation such as "Delivered to example.com".

    Redirects are treated as errors, so the body never reaches another host.
    """
    # Import lazily, since aiohttp takes 0.2 s to load.
    import aiohttp  # noqa: PLC0415 - see above

    from helios_desktop.core.sources.net.http import parse_retry_after  # noqa: PLC0415 - see above
    from helios_desktop.core.sources.net.network_errors import failure_of_request  # noqa: PLC0415 - see above
    from helios_desktop.core.sources.net.proxies import proxy_of, proxy_suffix  # noqa: PLC0415 - see above
    from helios_desktop.core.sources.net.tls import SYSTEM_TLS  # noqa: PLC0415 - see above

    try:
        url = URL(target)
        address = Address("https" if url.scheme == "https" else "http", url.host or "", url.port or 80)
    except ValueError:
        raise DeliveryError(f"The {wording.setting} URL is invalid.", "Copy it again.", cause="invalid URL") from None

    body = msgspec.json.encode(record)
    proxy = None
    try:
        proxy = proxy_of(address)
        connector = aiohttp.TCPConnector(socket_factory=client_socket)
        async with (
            lag_tolerant_timeout(_WEBHOOK_TIMEOUT_S),
            aiohttp.ClientSession(connector=connector, cookie_jar=aiohttp.DummyCookieJar()) as http,
            http.post(
                url,
                data=body,
                headers={"Content-Type": "application/json", "User-Agent": "helios-desktop"},
                proxy=proxy.url if proxy else None,
                ssl=SYSTEM_TLS.context(),
                allow_redirects=False,
            ) as response,
        ):
            status = response.status
            retry_after_s = parse_retry_after(response.headers)
    except CallError as error:
        failure = error.failure
    except (aiohttp.ClientError, OSError, UnicodeError) as error:
        failure = failure_of_request(error, address, proxy)
    else:
        if proxy is None or status != HTTPStatus.PROXY_AUTHENTICATION_REQUIRED:
            _check_status(address.host, status, retry_after_s, route=proxy_suffix(proxy), wording=wording)
            return f"Delivered to {address.host}."
        failure = proxy.refusal(status)

    message = failure.message(wording.server)
    cause = cause_text(failure.cause)
    if failure.cause is Cause.TLS:
        advice = "Check the URL. If the certificate is from your own CA, set SSL_CERT_FILE to its file."
        raise DeliveryError(message.summary, advice, cause="TLS error")
    if failure.cause is Cause.NOT_HELIOS:
        raise DeliveryError(f"The response from {address.host} is not HTTP.", "Check the port.", cause=cause)
    raise DeliveryError(message.summary, message.next_step, cause=cause)


def _for_chat(text: str) -> str:
    """Neutralize chat markup with zero-width spaces and escapes, since the text contains untrusted names."""
    return _CHAT_MARKUP.sub("\\g<0>\u200b", text).translate(_CHAT_ESCAPES)


def _check_status(host: str, status: int, retry_after_s: float, *, route: str, wording: _Wording) -> None:
    """Raise `DeliveryError` if a response status is not 2xx.

    Args:
        host: The receiver's host, for the error message.
        status: The HTTP status code.
        retry_after_s: The response's Retry-After delay, or 0. Attached to the error if the failure is temporary.
        route: Detail for the error message, such as ", through the proxy in https_proxy", or "" without a proxy.
        wording: The nouns and advice for the error message.
    """
    if 200 <= status < 300:
        return

    # Omit the response body, which may echo the secret URL.
    answer = status_text(status) + route
    cause = f"HTTP {status}"
    if 300 <= status < 400:
        advice = (
            "Use the URL of that address. "
            f"If it is a proxy's login page, ask for an exception for the {wording.server}."
        )
        raise DeliveryError(f"{host} redirects to another address ({answer}).", advice, cause=cause)
    if status >= 500 or status in {_REQUEST_TIMEOUT, TOO_MANY_REQUESTS}:
        summary = f"{host} cannot accept the {wording.payload} now ({answer})."
        raise DeliveryError(summary, "If this continues, check that server.", retry_after_s, cause=cause)
    if wording.body_advice and status in {HTTPStatus.BAD_REQUEST, HTTPStatus.UNPROCESSABLE_CONTENT}:
        summary = f"{host} refused the body of the {wording.payload} ({answer})."
        raise DeliveryError(summary, wording.body_advice, cause=cause)
    raise DeliveryError(f"{host} rejected the {wording.payload} ({answer}).", wording.url_advice, cause=cause)


class _CommandProtocol(asyncio.SubprocessProtocol):
    """Subprocess protocol that captures the start of a command's output.

    The output is read from a pipe, because a temporary file would fail when the disk is full.
    """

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


async def _run(command: str, record: Mapping[str, str | int | None]) -> str:
    """Run the alert command, log its output, and return a confirmation such as "notify.sh exited with code 0".

    The command receives the notification payload, `record`, as JSON on stdin and in `HELIOS_*` environment variables.
    """
    try:
        arguments = split_command(command)
    except ValueError:
        summary = "The command has an unclosed quote."
        raise DeliveryError(summary, "Correct it in the settings.", cause="invalid command") from None
    program = arguments[0]
    if _NOT_A_PROGRAM.match(program):
        advice = "Put `env` before a variable. Set a URL as the webhook."
        raise DeliveryError("The command does not begin with a program.", advice, cause="invalid command")

    environment = {f"HELIOS_{key.upper()}": "" if value is None else str(value) for key, value in record.items()}
    working_directory = None
    try:
        if IS_WINDOWS:
            # Double-clicking a recording starts the app in that folder, which may contain someone else's programs.
            # The command must not inherit it either, since `cmd /c page` or `python page.py` would search it.
            executable = find_windows_program(program)
            arguments[0] = str(executable)
            working_directory = executable.parent
        elif program_path := shutil.which(program):
            check_trusted(Path(program_path))
        transport, process = await asyncio.get_running_loop().subprocess_exec(
            _CommandProtocol,
            *arguments,
            stderr=STDOUT,
            cwd=working_directory,
            env={**os.environ, **environment},
            creationflags=NO_CONSOLE_WINDOW,
        )
    except UntrustedError as error:
        raise DeliveryError(
            f"Cannot run {program}: {error}.",
            "Copy it to a folder that only root can change.",
            cause="untrusted program",
        ) from None
    except (OSError, ValueError) as error:
        reason = os_error_message(error) if isinstance(error, OSError) else "invalid characters"
        raise DeliveryError(
            f"Cannot run {program}: {reason}.",
            "Use the full path of a program, and make sure that you can execute it.",
            cause="could not be started",
        ) from None

    try:
        with closing(transport):  # kills the command if it is still running
            stdin = cast("asyncio.WriteTransport", transport.get_pipe_transport(0))
            # WORKAROUND(uvloop 0.24): writing fails if the command has already exited.
            # Remove the check when uvloop ignores such a write, as asyncio does.
            # https://github.com/MagicStack/uvloop/issues/506
            if not stdin.is_closing():
                stdin.write(msgspec.json.encode(record))
                stdin.close()
            async with asyncio.timeout(COMMAND_TIMEOUT_S):
                await process.has_exited.wait()
            await wait_at_most(_LAST_OUTPUT_S, process.is_output_closed.wait())
    except TimeoutError:
        summary = f"{program} did not exit within {age_text(COMMAND_TIMEOUT_S * NS)}, and was stopped."
        raise DeliveryError(summary, "Run it in a terminal to see what it is waiting for.", cause="timeout") from None
    finally:
        await process.has_exited.wait()
        if output := detail_of(process.output.decode(errors="replace")):
            _log.info("%s printed: %s", program, output)

    code = transport.get_returncode()
    if code:
        raise DeliveryError(
            f"{program} failed with exit code {code}.",
            "Run it in a terminal, or see its output in the log.",
            cause=f"exit code {code}",
        )
    return f"{program} exited with code 0."
