"""Gateways of different versions say which one to update."""

from itertools import count
from types import SimpleNamespace
from typing import Any

import pytest

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.system.tasks import in_background
from helios_gateway.recorder.nats import other_versions
from helios_gateway.recorder.nats.other_versions import OtherVersions
from tests.gateway.served import until

pytestmark = pytest.mark.slow


class Streams:
    """JetStream, in which only the streams in `written` grow."""

    def __init__(self, *written: str) -> None:
        self.written = {f"helios-orders-{FOLD_VERSION}", f"helios-orders-2-{FOLD_VERSION + 1}", *written}
        self._names = set(self.written)
        self._numbers = count(1)

    async def streams_info(self) -> list[SimpleNamespace]:
        """Describe all streams."""
        return [
            SimpleNamespace(
                config=SimpleNamespace(name=name),
                state=SimpleNamespace(last_seq=next(self._numbers) if name in self.written else 0),
            )
            for name in self._names
        ]


@pytest.mark.parametrize(
    ("fold", "advice"), [(FOLD_VERSION - 1, "Update it to"), (FOLD_VERSION + 1, "Update this one")]
)
async def test_the_earlier_gateway_is_named_while_both_run(
    fold: int, advice: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(other_versions, "PERIOD_S", 0.001)
    monkeypatch.setattr(other_versions, "WRITE_S", 0)
    streams: Any = Streams(f"helios-orders-{fold}")
    versions = OtherVersions(streams, "orders")
    async with in_background(versions.watch(), "versions"):
        await until(lambda: advice in versions.problem)
        streams.written.remove(f"helios-orders-{fold}")
        await until(lambda: not versions.problem)
