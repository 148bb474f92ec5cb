"""Invalid, forged and reused tokens are rejected, and password guessing is throttled."""

import asyncio
import hashlib
import json
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.attacks.process import GatewayProcess, size
from tests.e2e.attacks.wire import Head, connected, fields
from tests.e2e.attacks.witness import attacked
from tests.support.tokens import forgeries

pytestmark = pytest.mark.slow


async def asked(gateway: GatewayProcess, target: str, token: str, method: str = "GET", body: bytes = b"") -> Head:
    headers = {**fields(gateway), "Authorization": f"Bearer {token}"}
    if method == "POST":
        headers = {"Host": "localhost", "Authorization": f"Bearer {token}", "Content-Length": str(len(body))}
    async with connected(gateway) as wire:
        return await wire.ask(headers, target, method=method, behind=body)


async def posted(gateway: GatewayProcess, path: str, address: str = "", **body: str) -> tuple[Head, Any]:
    """POST a JSON body. Return the response and its parsed body, which is None unless the status is 200."""
    data = json.dumps(body).encode()
    async with connected(gateway, address=address) as wire:
        head = await wire.ask({"Host": "localhost", "Content-Length": str(len(data))}, path, method="POST", behind=data)
        return head, json.loads(head.body) if head.status == 200 else None


async def test_forged_tokens_are_rejected(gateway: GatewayProcess) -> None:
    assert (await asked(gateway, "/ws/cluster", gateway.token)).status == 101
    for name, token in forgeries(gateway.token).items():
        answers = [
            await asked(gateway, "/ws/cluster", token),
            await asked(gateway, f"/ws/cluster?token={token}", gateway.token),
            await asked(gateway, "/admin/cluster/status", token),
            await asked(gateway, "/api/demo/faults", token, "POST", b'{"fault":"heal"}'),
        ]
        assert [answer.status for answer in answers] == [401] * 4, name
        assert all(token not in answer.body for answer in answers), name


async def test_dictionary_attack_is_limited(tmp_path: Path) -> None:
    address = "127.0.250.1"
    async with attacked(tmp_path / "stderr") as gateway:
        before = gateway.footprint()
        passwords = [hashlib.sha256(str(number).encode()).hexdigest()[:8] for number in range(size(1_000, 60))]
        statuses: list[int] = []
        for word in passwords:
            head, _ = await posted(gateway, "/api/auth/login", address, username="admin", password=word)
            statuses.append(head.status)
            if head.status == 429:
                assert int(head.fields["retry-after"]) >= 1
        assert set(statuses) == {401, 429}
        assert statuses.count(401) < 20
        # During the wait, the right password gets the same response.
        right, _ = await posted(gateway, "/api/auth/login", address, username="admin", password="admin123")
        assert right.status == 429
        # Another client can log in from another address.
        other, _ = await posted(gateway, "/api/auth/login", "127.0.250.2", username="viewer", password="viewer123")
        assert other.status == 200
        assert gateway.footprint().rss - before.rss < 8 << 20
        assert not any(word in gateway.log for word in passwords)


async def test_memory_for_unknown_usernames_is_limited(tmp_path: Path) -> None:
    async with attacked(tmp_path / "stderr") as gateway:
        before = gateway.footprint()
        at_once = asyncio.Semaphore(20)

        async def guess(number: int) -> int:
            async with at_once:
                name = f"{number}" * 2_000
                return (await posted(gateway, "/api/auth/login", username=name[:8_000], password="x" * 8_000))[0].status

        statuses = await asyncio.gather(*(guess(number) for number in range(size(3_000, 100))))
        assert set(statuses) <= {400, 401, 429, 503}
        assert gateway.footprint().rss - before.rss < 16 << 20
