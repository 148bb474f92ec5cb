"""A blocking call for one cluster does not delay other clusters."""

import asyncio
import socket
import threading
from collections.abc import Iterator
from typing import Any

import pytest

from helios_desktop.service.recorder.isolation import MAX_THREADS, isolate_blocking_calls


@pytest.fixture
def released() -> Iterator[threading.Event]:
    """Yield the event that releases the blocked threads."""
    event = threading.Event()
    yield event
    event.set()


@pytest.mark.slow
async def test_hung_dns_lookups_are_isolated_and_deduplicated(
    released: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    queried_hosts: list[str] = []

    def look_up(host: str, *_rest: Any) -> list[str]:
        queried_hosts.append(host)
        if host != "webhook":
            released.wait(60)
            raise socket.gaierror(socket.EAI_AGAIN, "no response")
        return ["address"]

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    loop = asyncio.get_running_loop()
    isolate_blocking_calls(loop)
    names = [f"member{number}" for number in range(2 * MAX_THREADS)]
    first, second = ([asyncio.create_task(loop.getaddrinfo(name, 2379)) for name in names] for _attempt in range(2))
    await asyncio.sleep(0)
    for timed_out in first:
        timed_out.cancel()
    assert await loop.getaddrinfo("webhook", 443)
    assert not any(task.done() for task in second)
    released.set()
    assert {type(error) for error in await asyncio.gather(*second, return_exceptions=True)} == {socket.gaierror}
    assert sorted(queried_hosts) == sorted([*names, "webhook"])


@pytest.mark.slow
async def test_long_work_in_threads_delays_no_other(released: threading.Event) -> None:
    isolate_blocking_calls(asyncio.get_running_loop())
    blocked_jobs = asyncio.gather(*(asyncio.to_thread(released.wait, 30) for _request in range(40)))
    await asyncio.sleep(0)
    await asyncio.to_thread(released.set)
    assert all(await blocked_jobs)
