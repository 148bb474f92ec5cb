"""Well-behaved clients that measure an attack's effect on other users."""

import asyncio
import http.client
import itertools
import json
import threading
import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import websockets

from tests.e2e.attacks.process import GatewayProcess, running
from tests.e2e.attacks.wire import connected

ASK_EVERY_S = 0.25
CADENCE_S = 1.0
"""Interval between `latency` messages."""
PROBE_EVERY_S = 0.01
NOISE_S = 0.2
"""Tolerance for CPU time measurements. The OS counts in steps of 0.01 s, and a response may be read late."""
AT_ONCE = 50


@dataclass
class Witness:
    """A well-behaved client that records the messages it receives and their arrival times."""

    messages: list[dict[str, Any]] = field(default_factory=list)
    came_at: list[float] = field(default_factory=list)
    ponged_at: list[float] = field(default_factory=list)
    pongs: asyncio.Queue[None] = field(default_factory=asyncio.Queue)

    async def listen(self, socket: websockets.ClientConnection) -> None:
        """Record all incoming messages."""
        async for frame in socket:
            message = json.loads(frame)
            self.messages.append(message)
            self.came_at.append(time.monotonic())
            if message["type"] == "pong":
                self.ponged_at.append(time.monotonic())
                self.pongs.put_nowait(None)

    async def ask(self, socket: websockets.ClientConnection) -> None:
        """Ping periodically, and fail if a pong does not arrive."""
        while True:
            await self.ask_once(socket)
            await asyncio.sleep(ASK_EVERY_S)

    async def ask_once(self, socket: websockets.ClientConnection) -> None:
        """Send one ping and wait for the pong."""
        await socket.send('{"type":"ping"}')
        async with asyncio.timeout(30):
            await self.pongs.get()

    def check(self) -> None:
        """Assert that no message was missed and that `latency` messages kept arriving on schedule."""
        for before, after in zip(self.messages, self.messages[1:], strict=False):
            assert after["prev"] == before["seq"], f"the witness missed what was between {before} and {after}"
        beats = [at for at, result in zip(self.came_at, self.messages, strict=True) if result["type"] == "latency"]
        # On a busy machine, both come late, and so can the first pong.
        longest = _longest_pause(beats)
        busy_s = _longest_pause([*self.came_at[:1], *self.ponged_at])
        assert longest < 2 * CADENCE_S + 3 * busy_s, f"no `latency` for {longest:.1f} s"


def _longest_pause(times: list[float]) -> float:
    return max((after - before for before, after in itertools.pairwise(times)), default=0.0)


@asynccontextmanager
async def witnessing(gateway: GatewayProcess) -> AsyncIterator[Witness]:
    """Keep a witness connected during an attack, then check what it received."""
    witness = Witness()
    headers = {"Authorization": f"Bearer {gateway.token}"}
    url = f"ws://127.0.0.1:{gateway.port}/ws/cluster"
    async with websockets.connect(url, additional_headers=headers, compression=None) as socket:
        listening = asyncio.create_task(witness.listen(socket))
        asking = asyncio.create_task(witness.ask(socket))
        try:
            yield witness
            assert not asking.done() or asking.exception() is None, asking.exception()
            asking.cancel()
            await asyncio.wait([asking])
            while not witness.pongs.empty():
                witness.pongs.get_nowait()
            assert not listening.done(), "the witness's own connection ended"
            async with asyncio.timeout(30):
                await _last_word(witness, socket)
        finally:
            for task in (asking, listening):
                task.cancel()
            await asyncio.wait([asking, listening])
    witness.check()


async def _last_word(witness: Witness, socket: websockets.ClientConnection) -> None:
    """Exchange a final ping and pong, to ensure that all earlier messages have arrived."""
    pong_count = sum(message["type"] == "pong" for message in witness.messages)
    await socket.send('{"type":"ping"}')
    while sum(message["type"] == "pong" for message in witness.messages) <= pong_count:
        await witness.pongs.get()


@asynccontextmanager
async def comparing(gateway: GatewayProcess) -> AsyncIterator[None]:
    """Measure how long another client waits during an attack, and repeat the attack with harmless bytes."""
    gateway.sent.clear()
    with _waits(gateway) as attack_waits:
        yield
    sizes = gateway.sent[:]
    with _waits(gateway) as baseline_waits:
        await _send_harmless(gateway, sizes)
    limit_s = 3 * max(baseline_waits) + NOISE_S
    assert max(attack_waits) <= limit_s, (
        f"another client waited for {max(attack_waits):.2f} s of the gateway's processor time, "
        f"and for {max(baseline_waits):.2f} s while the same number of harmless bytes came"
    )


@asynccontextmanager
async def attacked(errors: Path, **environment: str) -> AsyncIterator[GatewayProcess]:
    """Start a dedicated gateway for an attack, and measure how long another client waits."""
    with running(errors, **environment) as gateway:
        assert gateway.token  # the first login imports PyJWT, whose memory is not the attack's doing
        async with comparing(gateway):
            yield gateway


@contextmanager
def _waits(gateway: GatewayProcess) -> Iterator[list[float]]:
    """Yield a list that collects the gateway's CPU time, in seconds, during each request of a probe client.

    Measuring CPU time excludes delays caused by other load on the machine. The client runs in its own thread,
    because the attack keeps the event loop busy.
    """
    waits: list[float] = []
    is_over = threading.Event()

    def probe() -> None:
        client = http.client.HTTPConnection("127.0.0.1", gateway.port, timeout=60)
        is_last = False
        while not is_last:
            # The last one starts after the attack, and waits for what is left of it.
            is_last = is_over.wait(PROBE_EVERY_S)
            before_s = gateway.cpu_s()
            client.request("GET", "/healthz")
            client.getresponse().read()
            waits.append(gateway.cpu_s() - before_s)
        client.close()

    thread = threading.Thread(target=probe)
    thread.start()
    try:
        yield waits
    finally:
        is_over.set()
        thread.join()


async def _send_harmless(gateway: GatewayProcess, sizes: list[int]) -> None:
    """Open one connection per entry in `sizes` and send that many zero bytes, which the gateway does not parse."""
    at_once = asyncio.Semaphore(AT_ONCE)

    async def send(size: int) -> None:
        async with at_once, connected(gateway) as wire:
            head = f"POST /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Length: {size}\r\n\r\n"
            wire.send(head.encode() + bytes(size))
            with suppress(ConnectionError):
                await wire.reader.read()

    await asyncio.gather(*map(send, sizes))
