"""Tests for polling a member through a load balancer or proxy."""

import asyncio
from typing import Any

import pytest
from grpclib.server import Stream

from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.etcd.live.load_balancer import read_from
from helios_desktop.etcd.live.responses import sender_of
from helios_desktop.etcd.live.rpc.calls import Call
from tests.support.etcd.fake_member import FakeMember, client_of


class SlowLoginMember(FakeMember):
    """A member that delays its login response until it has rejected two more calls."""

    def __init__(self) -> None:
        super().__init__()
        self.has_users = True
        self._is_late = asyncio.Event()

    async def _respond(self, call: Call, stream: Stream[Any, Any]) -> None:
        if call is Call.LOGIN:
            await self._is_late.wait()
        elif self.count(Call.STATUS) == 2:
            self._is_late.set()
        await super()._respond(call, stream)


async def test_calls_that_begin_during_a_login_wait_for_its_token(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("helios_desktop.etcd.live.load_balancer.STATUS_TIMEOUT_S", 60)
    async with SlowLoginMember().serving() as member, client_of(member.endpoint(Credentials("root", "pw"))) as client:
        text, _took_s = await read_from(client, Call.STATUS, "1")
    assert sender_of(text) == "1"
    assert member.count(Call.LOGIN) == 1
