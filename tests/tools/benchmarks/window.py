"""Row 3: the live window under load, all panels visible, everything recorded; the gateway is a process of its own."""

import tempfile
from collections.abc import Sequence
from typing import Final

import msgspec

from tests.tools.benchmarks.figure import Figure, spaced
from tests.tools.benchmarks.process import running

SECONDS: Final = 10
RATE_HZ: Final = 5_000


class Found(msgspec.Struct, frozen=True):
    """What the window's process prints after one run: gaps and clicks are sorted."""

    gaps_s: Sequence[float]
    clicks_s: Sequence[float]
    took_s: float
    lost: int


def measure(is_tiny: bool) -> list[Figure]:
    """Send messages at `RATE_HZ`, and as many to another window as fast as it reads them."""
    messages = 200 if is_tiny else RATE_HZ * SECONDS
    found, sent_s = _run(messages, str(RATE_HZ))
    overloaded, _sent_s = _run(messages, "")
    at = f"window at {spaced(RATE_HZ)} messages/s"
    # If nothing was painted or answered, it was not for the whole run.
    gaps_s, clicks_s = found.gaps_s or [found.took_s], found.clicks_s or [found.took_s]
    return [
        Figure(f"{at}: gap between paints, p95", _quantile(gaps_s, 0.95) * 1e3, "ms", most=40),
        Figure(f"{at}: gap between paints, p99", _quantile(gaps_s, 0.99) * 1e3, "ms", most=60),
        Figure(f"{at}: response to a click, maximum", clicks_s[-1] * 1e3, "ms", most=100),
        Figure(f"{at}: backlog at the end", found.took_s - sent_s, "s", most=1),
        Figure(f"{at}: lost or not recorded", found.lost, "messages", most=0),
        Figure("window under overload: lost or not recorded", overloaded.lost, "messages", most=0),
    ]


def _quantile(values: Sequence[float], share: float) -> float:
    return values[min(len(values) - 1, int(share * len(values)))]


def _run(messages: int, rate: str) -> tuple[Found, float]:
    """Return what the window found, and in how many seconds everything was sent."""
    with (
        tempfile.TemporaryDirectory() as folder,
        running("store_server") as server,
        running("window_client", server.read(), str(messages), folder) as window,
    ):
        assert window.read() == "ready"
        server.send(f"go {messages} {rate}")
        sent_s = float(server.read().removeprefix("sent "))
        return msgspec.json.decode(window.read(), type=Found), sent_s
