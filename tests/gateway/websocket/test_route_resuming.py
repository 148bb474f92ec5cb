"""Tests for resuming a WebSocket stream with `?since=BOOT:SEQ`."""

import itertools
import json
from typing import Any

import aiohttp
import pytest
from msgspec.structs import replace

from helios_gateway.admission.limits import Limits
from helios_gateway.backend import NodeEvent, NodeRemoved
from helios_protocol.messages import PeerChange
from tests.support.gateway import QUIET_LIMITS, RunningGateway, serving


def publish_peers(served: RunningGateway, *names: str, node: str = "node1") -> None:
    for name in names:
        served.gateway.hub.publish(NodeEvent(node, PeerChange(name, "added", "localhost:8004")))


async def resume(served: RunningGateway, since: str, node: str = "node1") -> aiohttp.ClientWebSocketResponse[bool]:
    url = f"{served.url}/ws/cluster"
    ws: aiohttp.ClientWebSocketResponse[bool] = await served.http.ws_connect(
        url, params={"node": node, "since": since}, headers=served.headers
    )
    return ws


async def connect_once(served: RunningGateway, node: str = "node1") -> dict[str, Any]:
    """Connect, read the initial status, disconnect, and return the status."""
    async with await served.open(node) as ws:
        status: dict[str, Any] = await ws.receive_json(timeout=60)
        return status


def resume_point(message: dict[str, Any]) -> str:
    return f"{message['boot']}:{message['seq']}"


async def test_resume_replays_before_status(served: RunningGateway) -> None:
    last_message = await connect_once(served)
    publish_peers(served, "node4", "node5")
    publish_peers(served, "node6", node="node2")
    publish_peers(served, "node7")

    async with await resume(served, resume_point(last_message)) as ws:
        publish_peers(served, "node8")
        messages = [last_message, *[await ws.receive_json(timeout=60) for _ in range(5)]]

    assert [message["type"] for message in messages[1:]] == [*["peer_change"] * 3, "status", "peer_change"]
    names = [message["data"]["peer_id"] for message in messages if message["type"] == "peer_change"]
    assert names == ["node4", "node5", "node7", "node8"]
    assert all(after["prev"] == message["seq"] for message, after in itertools.pairwise(messages))
    assert served.gateway.metrics.resumed == {"whole": 1}


async def test_resume_with_nothing_missed(served: RunningGateway) -> None:
    last_message = await connect_once(served)

    async with await resume(served, resume_point(last_message)) as ws:
        status = await ws.receive_json(timeout=60)

    assert status["type"] == "status"
    assert status["prev"] == last_message["seq"]


async def test_replayed_message_matches_original(served: RunningGateway) -> None:
    async with await served.open() as ws:
        last_message = await ws.receive_json(timeout=60)
        publish_peers(served, "node4")
        original = await ws.receive_json(timeout=60)

    async with await resume(served, resume_point(last_message)) as ws:
        assert json.loads(await ws.receive_str(timeout=60)) == original


async def test_resume_after_pong(served: RunningGateway) -> None:
    async with await served.open() as ws:
        await ws.receive_json(timeout=60)
        await ws.send_str('{"type":"ping"}')
        pong = await ws.receive_json(timeout=60)
    publish_peers(served, "node4")

    async with await resume(served, resume_point(pong)) as ws:
        replayed_message = await ws.receive_json(timeout=60)

    assert replayed_message["data"]["peer_id"] == "node4"
    assert replayed_message["prev"] == pong["seq"]


async def test_subscribe_after_resume(served: RunningGateway) -> None:
    last_message = await connect_once(served)
    publish_peers(served, "node4")

    # The replay is not filtered.
    async with await resume(served, resume_point(last_message)) as ws:
        await ws.send_str('{"type":"subscribe","data":{"status":true}}')
        await ws.send_str('{"type":"ping"}')
        assert [(await ws.receive_json(timeout=60))["type"] for _ in range(3)] == ["peer_change", "status", "pong"]

        # The new subscription applies to later messages.
        publish_peers(served, "node5")
        await served.fault(fault="heal")
        assert (await ws.receive_json(timeout=60))["type"] == "status_update"


@pytest.mark.parametrize(
    ("limits", "since", "reason", "outcome"),
    [
        (
            replace(QUIET_LIMITS, ring_messages=1),
            "{boot}:{seq}",
            "the messages after it are no longer available",
            "gone",
        ),
        (
            replace(QUIET_LIMITS, ring_bytes=100),
            "{boot}:{seq}",
            "the messages after it are no longer available",
            "gone",
        ),
        (QUIET_LIMITS, "another:{seq}", "the server has restarted, or is another recorder", "other_boot"),
        (QUIET_LIMITS, "{boot}:999999", "this message does not exist yet", "gone"),
    ],
)
async def test_failed_resume_sends_an_error_first(limits: Limits, since: str, reason: str, outcome: str) -> None:
    async with serving(limits=limits) as served:
        last_message = await connect_once(served)
        publish_peers(served, "node4", "node5")
        requested_point = since.format(**last_message)

        async with await resume(served, requested_point) as ws:
            error, status = [await ws.receive_json(timeout=60) for _ in range(2)]

        assert error["data"] == {"error": f"cannot resume after {requested_point.partition(':')[2]}: {reason}"}
        assert error["type"] == "error"
        assert error["prev"] == 0
        assert status["type"] == "status"
        assert status["prev"] == error["seq"]
        assert served.gateway.metrics.resumed == {outcome: 1}


async def test_readded_node_has_a_new_replay_buffer(served: RunningGateway) -> None:
    last_message = await connect_once(served, "node2")
    served.gateway.hub.publish(NodeRemoved("node2"))

    async with await resume(served, resume_point(last_message), "node2") as ws:
        assert (await ws.receive_json(timeout=60))["type"] == "status"

    publish_peers(served, "node4", node="node2")
    async with await resume(served, f"{last_message['boot']}:{last_message['seq'] - 1}", "node2") as ws:
        assert "cannot resume" in (await ws.receive_json(timeout=60))["data"]["error"]


@pytest.mark.slow
@pytest.mark.parametrize("since", ["", "5", "boot:", ":5", "boot:-5", "boot:x", "boot:5:6"])
async def test_invalid_since_is_rejected(served: RunningGateway, since: str) -> None:
    url = f"{served.url}/ws/cluster"
    async with served.http.get(url, params={"since": since}, headers=served.headers) as response:
        assert response.status == 400
        assert (await response.text()).startswith("since must be BOOT:SEQ")


async def test_resume_replays_node_restart(served: RunningGateway) -> None:
    last_message = await connect_once(served, "node2")
    await served.fault(fault="stop", node="node2")
    await served.fault(fault="start", node="node2")

    async with await resume(served, resume_point(last_message), "node2") as ws:
        messages = [await ws.receive_json(timeout=60) for _ in range(3)]

    assert [message["type"] for message in messages] == ["error", "status_update", "status"]
    assert messages[0]["prev"] == last_message["seq"]
