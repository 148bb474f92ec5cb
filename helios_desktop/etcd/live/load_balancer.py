"""Reach a specific etcd member through a load balancer or `etcd grpc-proxy`.

A load balancer picks a member per connection, and the proxy per call. Neither lets the client choose, so calls are
retried until the right member responds.
"""

import asyncio
import random
import re
import time
from collections.abc import Iterable
from dataclasses import replace
from typing import Final

import msgspec

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.net.address import Address
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.live.responses import StatusResponse, hexadecimal, sender_of
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import STATUS_TIMEOUT_S, EtcdClient
from helios_protocol.messages import MAX_MEMBERS

_SAMPLES: Final = 5
_MAX_CALLS: Final = 60
"""Maximum number of calls that one read makes to reach the requested member.

If calls are routed randomly among five members, a read exhausts this limit by chance about once a week.
"""
_HEDGE_DELAY_S: Final = 0.1
"""Time to wait for a call before starting the next, in case it was routed to a frozen member."""
_JITTER_S: Final = 0.002
"""Maximum random delay before a call.

Without it, sessions could always call in the same order, and keep being routed to the same wrong members.
"""
_STICKY_CALLS: Final = 6
"""Number of consecutive responses from one member after which the connection is assumed to be pinned to it."""
_PATH: Final = re.compile("/([0-9a-f]{1,16})")


def balanced_address(balancer: Address, member_id: str) -> Address:
    """Return the address of one member behind a load balancer. `member_id` is decimal."""
    return replace(balancer, path=f"/{hexadecimal(member_id)}")


def member_behind(address: Address) -> str:
    """Return the decimal ID of the member that a load-balanced address targets, or "" for other addresses."""
    match = _PATH.fullmatch(address.path)
    return "" if match is None else str(int(match[1], 16))


def synthesize_member_list(status: StatusResponse, seen: Iterable[str]) -> str:
    """Build a JSON member list from the leader and the members seen so far.

    This is needed behind `etcd grpc-proxy`, which lists itself as the only member unless it is started with
    `--advertise-client-url ""`.
    """
    member_ids = sorted({*seen, status.header.member_id, status.leader} - {"0"})[:MAX_MEMBERS]
    members = [{"ID": member_id, "name": hexadecimal(member_id)} for member_id in member_ids]
    return msgspec.json.encode({"header": status.header, "is_partial": True, "members": members}).decode()


async def sample_members(client: EtcdClient) -> set[str]:
    """Make several status calls on several new connections, and return the IDs of the members that respond."""
    found = set()
    for _ in range(_SAMPLES):
        await client.close()
        calls = (client.read(Call.STATUS, STATUS_TIMEOUT_S / _SAMPLES) for _ in range(_SAMPLES))
        found |= {
            sender_of(result)
            for result in await asyncio.gather(*calls, return_exceptions=True)
            if isinstance(result, str)
        }
    return found - {""}


async def read_from(client: EtcdClient, call: Call, member_id: str) -> tuple[str, float]:
    """Retry a call until the given member, or the proxy itself, responds.

    Return the response and its latency in seconds. Raises `CallError` on failure.
    """

    async def read() -> tuple[str, float]:
        await asyncio.sleep(random.uniform(0, _JITTER_S))  # noqa: S311 - not used for security
        since_s = time.perf_counter()
        return await client.read(call), time.perf_counter() - since_s

    calls: list[asyncio.Task[tuple[str, float]]] = []
    running: set[asyncio.Task[tuple[str, float]]] = set()
    senders: list[str] = []
    end_s = time.monotonic() + STATUS_TIMEOUT_S - _HEDGE_DELAY_S
    try:
        while len(calls) < _MAX_CALLS and time.monotonic() < end_s:
            calls.append(asyncio.create_task(read()))
            done, running = await asyncio.wait(
                {*running, calls[-1]}, timeout=_HEDGE_DELAY_S, return_when=asyncio.FIRST_COMPLETED
            )
            for text, took_s in (task.result() for task in done):
                senders.append(sender_of(text))
                if senders[-1] in {member_id, ""}:
                    return text, took_s
            if not running and senders[-_STICKY_CALLS:] == senders[-1:] * _STICKY_CALLS:
                senders.clear()
                await client.close()
    except CallError as error:
        if error.failure.cause is not Cause.REFUSED:
            raise
        # The refusal comes from the load balancer, so it does not mean that the member is down.
        raise CallError(Failure(Cause.UNREACHABLE, error.failure.detail)) from None
    finally:
        for task in calls:
            task.cancel()
        await asyncio.gather(*calls, return_exceptions=True)
    await client.close()
    raise CallError(Failure(Cause.UNREACHABLE, "no response through the load balancer or proxy"))
