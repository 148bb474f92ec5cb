"""`/healthz`, `/readyz` and `/metrics`, as probes and Prometheus request them."""

import asyncio
import json
import subprocess
import sys
from typing import Any

import aiohttp
import pytest
from prometheus_client.openmetrics.parser import text_string_to_metric_families as openmetrics_families
from prometheus_client.parser import text_string_to_metric_families

from helios_gateway.http.health import STALL_TIMEOUT_S
from tests.support.gateway import RunningGateway, serving
from tests.support.waiting import until

OPENMETRICS = "application/openmetrics-text; version=1.0.0"


async def figures(served: RunningGateway) -> dict[tuple[str, str], float]:
    """Return all `/metrics` samples, keyed by name and label value."""
    status, text = await served.ask("GET", "/metrics")
    assert status == 200
    families: Any = text_string_to_metric_families(text)
    return {
        (sample.name, "".join(sample.labels.values())): sample.value for family in families for sample in family.samples
    }


async def test_health_checks_need_no_token_and_no_allowed_host(served: RunningGateway) -> None:
    assert await served.ask("GET", "/healthz", headers={"Host": "10.1.2.3"}) == (200, "ok\n")
    await until(served.gateway.health.is_ready)
    assert await served.ask("GET", "/readyz", headers={"Host": "10.1.2.3"}) == (200, "ready\n")


async def test_metrics_need_an_allowed_host(served: RunningGateway) -> None:
    assert (await served.ask("GET", "/metrics", headers={"Host": "evil.example"}))[0] == 403


async def test_remote_metrics_request_needs_token() -> None:
    async with serving(is_proxied=True) as served:
        # A proxy can run on this machine, so no client behind it counts as local.
        for headers in ({}, {"X-Forwarded-For": "127.0.0.1"}, {"X-Forwarded-For": "192.0.2.1"}):
            assert (await served.ask("GET", "/metrics", headers=headers))[0] == 401
        assert (await served.ask("GET", "/metrics", headers={"Authorization": "Bearer wrong"}))[0] == 401
        await served.log_in("viewer", "viewer123")
        assert (await served.ask("GET", "/metrics", headers=served.headers))[0] == 403
        await served.log_in("admin", "admin123")
        status, text = await served.ask("GET", "/metrics", headers=served.headers)
        assert status == 200
        assert "helios_gateway_ready" in text


@pytest.mark.parametrize("path", ["/healthz", "/readyz", "/metrics"])
async def test_health_checks_and_metrics_allow_only_get(served: RunningGateway, path: str) -> None:
    async with served.http.post(f"{served.url}{path}") as answer:
        assert answer.status == 405
    async with served.http.head(f"{served.url}{path}") as answer:
        assert answer.status == 200
        assert await answer.read() == b""


async def test_gateway_without_a_running_node_is_not_ready() -> None:
    async with serving() as served:
        for node in ("node1", "node2", "node3"):
            assert (await served.ask("GET", "/readyz"))[0] == 200
            await served.fault(fault="stop", node=node)
        assert await served.ask("GET", "/readyz") == (503, "No node of the cluster is running\n")
        assert (await served.ask("GET", "/healthz"))[0] == 200
        await served.fault(fault="start", node="node2")
        assert await served.ask("GET", "/readyz") == (200, "ready\n")


async def test_paused_cluster_is_ready_and_stalled_cluster_is_not() -> None:
    async with serving() as served:
        await served.fault(fault="pause")
        assert await served.ask("GET", "/readyz") == (200, "ready\n")
        served.gateway.health._watched = {"": Stalled(served.gateway.cluster)}
        assert await served.ask("GET", "/readyz") == (503, "The cluster is stalled\n")


class Stalled:
    """A cluster whose last tick is just older than the stall timeout."""

    def __init__(self, cluster: Any) -> None:
        self._cluster = cluster
        self.last_tick_s = asyncio.get_running_loop().time() - STALL_TIMEOUT_S - 0.001

    def __getattr__(self, name: str) -> Any:
        return getattr(self._cluster, name)


async def test_draining_gateway_is_not_ready_and_rejects_clients() -> None:
    async with serving() as served:
        await served.gateway.drain(0.2)
        assert await served.ask("GET", "/readyz") == (503, "The server is stopping\n")
        assert (await served.ask("GET", "/healthz"))[0] == 200
        async with served.http.post(f"{served.url}/api/auth/login", json={}) as answer:
            assert answer.status == 503
            assert answer.headers["Retry-After"] == "5"
            assert answer.headers["Connection"] == "close"
        with pytest.raises(aiohttp.WSServerHandshakeError) as exc_info:
            await served.open()
        assert exc_info.value.status == 503


async def test_events_are_counted(served: RunningGateway) -> None:
    async with await served.open() as socket, await served.open("node2") as other:
        await socket.receive_json(timeout=60)
        await other.receive_json(timeout=60)
        async with served.http.post(
            f"{served.url}/api/auth/login", json={"username": "admin", "password": "no"}
        ) as response:
            assert response.status == 401
        result = await figures(served)
        assert result["helios_gateway_sockets", "node1"] == 1
        assert result["helios_gateway_sockets", "node2"] == 1
        assert result["helios_gateway_sockets", "node3"] == 0
        assert result["helios_gateway_connections", ""] >= 2
        assert result["helios_gateway_node_running", "node1"] == 1
        assert result["helios_gateway_ready", ""] == 1
        assert result["helios_gateway_logins_total", "ok"] == 1
        assert result["helios_gateway_logins_total", "wrong"] == 1
        assert result["helios_gateway_messages_delivered_total", ""] == 2
        assert result["helios_gateway_sent_bytes_total", ""] > 100
        assert result["process_resident_memory_bytes", ""] > 1e6
    await served.fault(fault="stop", node="node2")
    assert (await figures(served))["helios_gateway_node_running", "node2"] == 0


async def test_counters_start_at_zero(served: RunningGateway) -> None:
    result = await figures(served)
    for name, reason in (
        ("logins", "reused"),
        ("refused", "connect_rate"),
        ("abused", "malformed"),
        ("resumed", "whole"),
    ):
        assert result[f"helios_gateway_{name}_total", reason] == 0


async def test_every_counter_of_the_gateway_is_exposed(served: RunningGateway) -> None:
    """A new counter that is not exposed fails here."""
    metrics = served.gateway.metrics
    for number, name in enumerate(type(metrics).__dataclass_fields__, 1):
        if isinstance(getattr(metrics, name), int):
            setattr(metrics, name, 1000 + number)
        else:
            getattr(metrics, name)["x"] = 1000 + number
    result = set((await figures(served)).values())
    for number, name in enumerate(type(metrics).__dataclass_fields__, 1):
        assert 1000 + number in result, name


async def test_openmetrics_is_used_if_preferred(served: RunningGateway) -> None:
    async with served.http.get(f"{served.url}/metrics", headers={"Accept": OPENMETRICS}) as answer:
        assert answer.headers["Content-Type"].startswith("application/openmetrics-text; version=1.0.0")
        text = await answer.text()
    families: Any = openmetrics_families(text)
    names = {family.name for family in families}
    assert {"helios_gateway_logins", "helios_gateway_sockets", "helios_gateway_messages_lost"} <= names
    async with served.http.get(f"{served.url}/metrics") as answer:
        assert answer.headers["Content-Type"].startswith("text/plain; version=")


async def test_invalid_openmetrics_version_is_ignored(served: RunningGateway) -> None:
    accept = {"Accept": "application/openmetrics-text; version=a.b.c"}
    async with served.http.get(f"{served.url}/metrics", headers=accept) as answer:
        assert answer.status == 200
        assert answer.headers["Content-Type"].startswith("text/plain; version=")


async def test_metrics_have_no_user_names_or_secrets(served: RunningGateway) -> None:
    async with await served.open() as socket:
        await socket.receive_json(timeout=60)
        text = (await served.ask("GET", "/metrics"))[1]
    for secret in ("admin", "127.0.0.1", served.refresh_token, served.headers["Authorization"].split()[1]):
        assert secret not in text


@pytest.mark.slow
def test_prometheus_client_is_imported_only_for_metrics() -> None:
    program = "import json, sys, helios_desktop.service.service, helios_gateway.gateway"
    program += "; print(json.dumps(sorted(sys.modules)))"
    process = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True, timeout=180)
    assert "helios_gateway.gateway" in json.loads(process.stdout)
    assert "prometheus_client" not in json.loads(process.stdout)
