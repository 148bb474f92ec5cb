"""Server process for the gateway benchmarks: the gateway, or a plain aiohttp baseline.

It reads one command per line from stdin and replies on stdout: `burst N` publishes N messages at once; `pace N T S`
publishes N messages every T seconds for S seconds; `cpu` reports the process's user and system time in seconds.
"""

import asyncio
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress

from aiohttp import web

from helios_gateway.accounts.accounts import Account, AccountRole, FixedAccounts
from helios_gateway.backend import NodeEvent, Notice
from helios_gateway.gateway import Gateway, GatewayOptions
from helios_gateway.simulation.engine.simulation import Simulation
from helios_gateway.simulation.simulated_cluster import SimulatedCluster
from helios_protocol.json_codec import encode
from helios_protocol.messages import PeerChange

PASSWORD = "bench"
CHANGE = PeerChange("node4", "added", "localhost:8004")
Publish = Callable[[], Awaitable[None]]


class BurstCluster(SimulatedCluster):
    """A simulated cluster that does not run, and reports a peer change on request."""

    def listen(self, listener: Callable[[Notice], None]) -> None:
        """Register the listener."""
        self._see = listener

    async def publish(self) -> None:
        """Report a peer change."""
        self._see(NodeEvent("node1", CHANGE))


async def serve_gateway() -> tuple[str, Publish]:
    """Serve the real hub and WebSocket endpoint, without periodic messages. Slow readers are never disconnected."""
    cluster = BurstCluster(Simulation(seed=1, is_stable=True), now_ns=time.time_ns)
    accounts = FixedAccounts({Account("admin", AccountRole.ADMIN): PASSWORD})
    gateway = Gateway({"": cluster}, GatewayOptions(accounts, port=0))
    await gateway._open_ports()  # `serving` would also start the periodic tasks
    return gateway.ports["node1"].url, cluster.publish


async def serve_send_str() -> tuple[str, Publish]:
    """Serve the naive baseline, which calls `send_str` on each socket in a list."""
    sockets: list[web.WebSocketResponse] = []

    async def serve(request: web.Request) -> web.WebSocketResponse:
        socket = web.WebSocketResponse(compress=False)
        await socket.prepare(request)
        sockets.append(socket)
        async for _ in socket:
            pass
        sockets.remove(socket)
        return socket

    async def publish() -> None:
        message = {"type": "peer_change", "timestamp": "2026-11-23T20:25:46.161175Z", "data": CHANGE, "boot": "bench"}
        text = encode(message | {"seq": 100_000, "prev": 99_999}).decode()
        for socket in sockets:
            # A socket that just went away is no news here.
            with suppress(ConnectionError):
                await socket.send_str(text)

    app = web.Application()
    app.router.add_get("/ws/cluster", serve)
    runner = web.AppRunner(app, access_log=None)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0, backlog=1024)
    await site.start()
    host, port = runner.addresses[0][:2]
    return f"http://{host}:{port}", publish


async def follow(publish: Publish) -> None:
    """Execute commands from stdin until EOF."""
    loop = asyncio.get_running_loop()
    while line := await loop.run_in_executor(None, sys.stdin.readline):
        match line.split():
            case ["burst", count]:
                for _ in range(int(count)):
                    await publish()
            case ["pace", count, period_s, for_s]:
                start = loop.time()
                beats = round(float(for_s) / float(period_s))
                for beat in range(beats):
                    for _ in range(int(count)):
                        await publish()
                    await asyncio.sleep(max(0.0, start + (beat + 1) * float(period_s) - loop.time()))
            case ["cpu"]:
                pass
        print(time.process_time(), flush=True)


async def main() -> None:
    url, publish = await (serve_send_str() if sys.argv[1] == "send_str" else serve_gateway())
    print(url, flush=True)
    await follow(publish)


if __name__ == "__main__":
    asyncio.run(main())
