"""Benchmark the live GUI under load, with all panels visible and recording on. The gateway is a separate process."""

import tempfile
from collections.abc import Sequence
from typing import Final

import msgspec

from tests.tools.benchmarks.figure import Figure, spaced
from tests.tools.benchmarks.process import running

SECONDS: Final = 10
RATE_HZ: Final = 1_000
FLOOD_HZ: Final = 5_000


class Found(msgspec.Struct, frozen=True):
    """Measurements printed by the GUI process after a run."""

    clicks_s: Sequence[float]
    took_s: float
    lost: int


def measure(is_tiny: bool) -> list[Figure]:
    """Send messages to one window at `RATE_HZ`, then to another at `FLOOD_HZ`."""
    results, sent_s = _run(200 if is_tiny else RATE_HZ * SECONDS, RATE_HZ)
    flood_results, _sent_s = _run(200 if is_tiny else FLOOD_HZ * SECONDS, FLOOD_HZ)
    at = f"window at {spaced(RATE_HZ)} messages/s"
    # If no click was answered, none was for the whole run.
    click_ms = max(results.clicks_s, default=results.took_s) * 1e3
    return [
        Figure(f"{at}: response to a click, maximum", click_ms, "ms", most=100),
        Figure(f"{at}: backlog at the end", results.took_s - sent_s, "s", most=1),
        Figure(
            f"window at {spaced(FLOOD_HZ)} messages/s: lost or not recorded", flood_results.lost, "messages", most=0
        ),
    ]


def _run(messages: int, rate_hz: int) -> tuple[Found, float]:
    """Return the GUI's measurements and the time taken to send all messages, in seconds."""
    with (
        tempfile.TemporaryDirectory() as folder,
        running("store_server") as server,
        running("window_client", server.read(), str(messages), folder) as window,
    ):
        assert window.read() == "ready"
        server.send(f"go {messages} {rate_hz}")
        sent_s = float(server.read().removeprefix("sent "))
        return msgspec.json.decode(window.read(), type=Found), sent_s
