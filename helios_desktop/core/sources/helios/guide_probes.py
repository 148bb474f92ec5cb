"""Test how a gateway treats `subscribe`, `unsubscribe` and bad tokens, each on a socket of its own.

This causes refused logins in the gateway's log, so it runs only on request.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from typing import Final

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.helios.client import GatewayClient
from helios_desktop.core.sources.helios.codec import decode
from helios_desktop.core.sources.helios.live_socket import LiveSocket
from helios_desktop.core.sources.helios.timers import MIN_SOCKET_AGE_S
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError
from helios_protocol.message_types import topic_of
from helios_protocol.subscription import PING_FRAME, subscribe_frame
from helios_protocol.topics import ALL_TOPICS, Topic
from helios_system.tasks import in_background, uninterrupted
from helios_system.timeouts import wait_at_most

_BAD_TOKENS: Final = {"a missing token": "", "an invalid token": "not-a-valid-token"}
_UNSUBSCRIBE: Final = '{"type":"unsubscribe"}'
_PONG_S: Final = 3.0
_LATE_SHARE: Final = 0.25
"""Share of the listening time by which one socket may get a message later than another."""


@dataclass
class _Probe:
    """One socket, and the topics that it has received. `socket` is None if it did not open, or has closed."""

    socket: LiveSocket | None = None
    is_refused: bool = False
    has_subscribed: bool = False
    heard: set[Topic] = field(default_factory=set)
    has_answered: asyncio.Event = field(default_factory=asyncio.Event)


@dataclass
class ProbeResults:
    """The mistakes that the probes proved, and the names of what they could not decide."""

    findings: list[str] = field(default_factory=list)
    untested: list[str] = field(default_factory=list)


async def probe(endpoint: Endpoint, token: str, listen_s: float, count_statuses: Callable[[], int]) -> ProbeResults:
    """Run all probes at once.

    Args:
        endpoint: The gateway.
        token: A valid token, or "" if none is needed.
        listen_s: How long to listen, which must exceed the time between two statuses.
        count_statuses: Returns the number of statuses that the check's own socket has received.
    """
    # With a client certificate, a gateway may need no token.
    bad_tokens = {} if endpoint.tls.cert_file else _BAD_TOKENS
    async with AsyncExitStack() as stack:
        intruders = {name: await stack.enter_async_context(_open(endpoint, bad)) for name, bad in bad_tokens.items()}
        # Two sockets keep the default subscription, since a gateway may serve only its newest client.
        oldest = await stack.enter_async_context(_open(endpoint, token))
        by_topic = {topic: await stack.enter_async_context(_open(endpoint, token)) for topic in Topic}
        unsubscribed = await stack.enter_async_context(_open(endpoint, token))
        default = await stack.enter_async_context(_open(endpoint, token))
        probes = [*by_topic.values(), unsubscribed, default, oldest]
        stack.push_async_callback(lambda: uninterrupted(_restore(probes)))

        # If all sockets share one subscription, this order leaves it without statuses.
        requests = [*(subscribe_frame(frozenset({topic})) for topic in Topic), _UNSUBSCRIBE]
        await _send_all(dict(zip(requests, probes, strict=False)))
        for each in probes:
            each.heard.clear()  # these crossed the request

        status_count = count_statuses()
        await asyncio.sleep(listen_s)
        due = default.heard & oldest.heard
        await asyncio.sleep(_LATE_SHARE * listen_s)

        results = ProbeResults()
        is_silenced = default.socket is not None and count_statuses() == status_count > 1
        if is_silenced and not any(Topic.STATUS in each.heard for each in probes):
            results.findings.append("One client's `subscribe` silences the others. The app then loses its statuses.")
        else:
            _judge_subscriptions(results, by_topic, unsubscribed, default, due)
        _judge_tokens(results, intruders, can_open=default.socket is not None)
        return results


@asynccontextmanager
async def _open(endpoint: Endpoint, token: str) -> AsyncIterator[_Probe]:
    result = _Probe()
    client = GatewayClient(endpoint)
    async with AsyncExitStack() as stack:
        stack.push_async_callback(client.close)
        try:
            result.socket = socket = LiveSocket(0, await client.open_socket(token), 0)
        except CallError as error:
            result.is_refused = error.failure.cause in (Cause.BAD_CREDENTIALS, Cause.NOT_ADMIN)
        else:
            stack.push_async_callback(socket.close)
            await stack.enter_async_context(in_background(_listen(result, socket, client), "check: probe"))
        yield result


async def _listen(result: _Probe, socket: LiveSocket, client: GatewayClient) -> None:
    while isinstance(text := await socket.receive(socket.ws, client), str):
        message_type = decode(text).type
        if message_type == "pong":
            result.has_answered.set()
        elif topic := topic_of(message_type):
            result.heard.add(topic)
    result.socket = None
    result.is_refused = True  # some gateways accept a socket, and then close it
    result.has_answered.set()


async def _send_all(probes: Mapping[str, _Probe]) -> None:
    """Send each probe's request, and wait until the gateway has read them."""
    for request, each in probes.items():
        if (socket := each.socket) is not None:
            each.has_subscribed = True
            await socket.send(request)
            await socket.send(PING_FRAME)

    async def answers() -> None:
        for each in probes.values():
            if each.has_subscribed:
                await each.has_answered.wait()

    await wait_at_most(_PONG_S, answers())
    await asyncio.sleep(MIN_SOCKET_AGE_S)


async def _restore(probes: list[_Probe]) -> None:
    for each in probes:
        if each.has_subscribed and each.socket is not None:
            await each.socket.send(subscribe_frame(ALL_TOPICS))
    await asyncio.sleep(MIN_SOCKET_AGE_S)  # closing a new socket can crash the Go gateway's hub (wire.md §2)


def _judge_subscriptions(
    results: ProbeResults, by_topic: Mapping[Topic, _Probe], unsubscribed: _Probe, default: _Probe, due: set[Topic]
) -> None:
    open_topics = {topic for topic, each in by_topic.items() if each.socket is not None}
    unwanted = {heard for topic, each in by_topic.items() for heard in each.heard - {topic}}
    delivered = {topic for topic, each in by_topic.items() if topic in each.heard}
    withheld = (due & open_topics) - delivered

    if unwanted:
        text = f"`subscribe` does not turn off {_names(unwanted)}. The app's toggles then save no traffic."
        results.findings.append(text)
    if withheld:
        text = f"`subscribe` does not turn on {_names(withheld)}. The app subscribes, and so misses these messages."
        results.findings.append(text)
    if unsubscribed.heard:
        results.findings.append(f"`unsubscribe` does not stop {_names(unsubscribed.heard)}. Other clients send it.")
    if Topic.STATUS in delivered and default.socket is not None and not default.heard:
        results.findings.append("Nothing is sent until `subscribe`; expected all types. Other clients rely on that.")

    if undecided := ALL_TOPICS - unwanted - withheld - (delivered if len(open_topics) > 1 else set()):
        results.untested.append(f"`subscribe` for {_names(undecided)}")
    if not (unsubscribed.heard or (delivered and unsubscribed.socket is not None)):
        results.untested.append("`unsubscribe`")


def _judge_tokens(results: ProbeResults, intruders: Mapping[str, _Probe], *, can_open: bool) -> None:
    admitted = [name for name, intruder in intruders.items() if intruder.heard]
    refused = [name for name, intruder in intruders.items() if intruder.is_refused and can_open]
    if admitted:
        results.findings.append(f"A socket with {' or '.join(admitted)} gets data. Anyone who can connect can watch.")
    results.untested += (name for name in _BAD_TOKENS if name not in (*admitted, *refused))
    results.untested.append("`?token=`, which the guide's clients use")  # it would put a valid token in the logs


def _names(topics: set[Topic] | frozenset[Topic]) -> str:
    return ", ".join(f"`{topic}`" for topic in Topic if topic in topics)
