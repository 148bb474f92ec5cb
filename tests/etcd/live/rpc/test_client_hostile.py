"""Tests that a malicious gRPC member can cause nothing worse than a `CallError`.

`tests.tools attack-recorder` measures what the same attacks cost.
"""

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.model.observation import Cause
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Endpoint
from helios_desktop.core.sources.net.failures import CallError, Failure
from helios_desktop.etcd.live.connector import Connector
from helios_desktop.etcd.live.responses import MemberList, parse
from helios_desktop.etcd.live.rpc.calls import Call
from helios_desktop.etcd.live.rpc.client import EtcdClient
from tests.support.etcd import hostile_member as hostile
from tests.support.etcd.hostile_member import (
    ON_CALLS,
    ON_MEMBER_LISTS,
    Frame,
    RawRequest,
    Respond,
    healthy_response,
    serving,
)
from tests.support.examples import examples


@asynccontextmanager
async def client_of(respond: Respond) -> AsyncIterator[EtcdClient]:
    """Yield a client for a member that replies using `respond`. Fail if the event loop reports an error."""
    errors: list[object] = []
    asyncio.get_running_loop().set_exception_handler(lambda _loop, context: errors.append(context))
    async with serving(respond) as (port,):
        endpoint = Endpoint(parse_address(f"etcd://127.0.0.1:{port}"), Credentials("root", "secret"))
        client = EtcdClient(endpoint, Connector(endpoint))
        try:
            yield client
        finally:
            await client.close()
    assert errors == []


async def failure_of(respond: Respond, call: Call = Call.STATUS, timeout_s: float = 60) -> Failure:
    """Return a call's failure, after checking that the next call succeeds."""
    async with client_of(lambda request: healthy_response(request) if request.number else respond(request)) as client:
        with pytest.raises(CallError) as exc_info:
            await client.read(call, timeout_s)
        assert await client.read(call, 60)
    return exc_info.value.failure


@pytest.mark.slow
@pytest.mark.parametrize("attack", [name for name in ON_CALLS if name != "trickle"])
async def test_attack_fails_one_call(attack: str) -> None:
    failure = await failure_of(ON_CALLS[attack])
    assert failure.cause in {Cause.SERVER_ERROR, Cause.UNREACHABLE, Cause.NOT_FOUND}
    assert failure.detail.replace("\xa0", " ").isprintable()


@pytest.mark.parametrize("attack", ["PING flood", "empty frames", "one byte per frame", "HPACK table sizes"])
async def test_flood_of_frames_is_stopped_before_it_is_decoded(attack: str) -> None:
    assert "too many HTTP/2 frames" in (await failure_of(ON_CALLS[attack])).detail


async def test_trickle_times_out() -> None:
    async with client_of(ON_CALLS["trickle"]) as client:
        with pytest.raises(CallError, match="no response in time"):
            await client.read(Call.STATUS, 0.2)


@pytest.mark.parametrize("attack", ON_MEMBER_LISTS)
async def test_too_many_members_are_named_as_the_cause(attack: str) -> None:
    assert "more than 100 members" in (await failure_of(ON_MEMBER_LISTS[attack], Call.MEMBER_LIST)).detail


@pytest.mark.slow
@pytest.mark.parametrize("size", [1, 7, 100_000])
async def test_largest_member_list_arrives_in_pieces_of_any_size(size: int) -> None:
    members = [{"ID": n, "name": "x" * (size // 200), "peerURLs": ["http://a:1"] * 2} for n in range(1, 101)]

    def respond(request: RawRequest) -> Iterable[bytes]:
        (data,) = hostile.message(request, hostile.encode_response(request, members=members))
        return (data[at : at + size] for at in range(0, len(data), size))

    async with client_of(respond) as client:
        assert len((parse(MemberList, await client.read(Call.MEMBER_LIST, 60)) or MemberList()).members) == 100


async def test_endless_token_is_rejected() -> None:
    def respond(request: RawRequest) -> list[bytes]:
        if request.path == Call.LOGIN.value:
            return hostile.message(request, b"\x12\x88\x27" + b"x" * 5_000)
        return hostile.error(request, "3", "user name is empty")

    async with client_of(respond) as client:
        with pytest.raises(CallError, match="no valid token"):
            await client.read(Call.STATUS, 60)


async def test_connection_is_closed_although_closing_is_cancelled() -> None:
    async with client_of(healthy_response) as client:
        await client.read(Call.STATUS, 60)
        connection = await client._connect()
        closing = asyncio.create_task(client.close())
        await asyncio.sleep(0)
        closing.cancel()
        await asyncio.wait({closing})
        assert connection.is_lost


frames = st.builds(
    hostile.frame,
    st.sampled_from(Frame),
    st.integers(0, 3),
    st.one_of(st.binary(max_size=12), st.sampled_from([bytes(4), bytes(5), bytes(8), b"\x88", b"\0\3\0\0\0\0"])),
    st.sampled_from([0, 1, 4, 5, 8, 32]),
)
changes = st.lists(st.tuples(st.integers(0, 200), st.integers(0, 2), st.binary(max_size=3)), max_size=3)


@pytest.mark.slow
@examples(30)
@given(st.sampled_from([Call.STATUS, Call.MEMBER_LIST]), st.lists(frames, max_size=3), changes, st.booleans())
async def test_fuzzed_response_is_returned_or_is_a_call_error(
    call: Call, before: list[bytes], changes: list[tuple[int, int, bytes]], is_in_message: bool
) -> None:
    def spoiled(data: bytes) -> bytes:
        for at, removed_count, inserted_bytes in changes:
            data = data[: at % len(data)] + inserted_bytes + data[at % len(data) + removed_count :]
        return data

    def respond(request: RawRequest) -> Iterable[bytes]:
        data = (
            hostile.message(request, spoiled(hostile.encode_response(request)))[0]
            if is_in_message
            else spoiled(healthy_response(request)[0])
        )
        yield b"".join(before) + data
        yield hostile.PAUSE
        raise ConnectionResetError  # the client may wait for the rest of a frame

    async with client_of(respond) as client:
        try:
            text = await client.read(call, 60)
        except CallError as error:
            text = error.failure.detail
        assert len(text) < 1_000
