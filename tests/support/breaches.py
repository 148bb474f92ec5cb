"""A driver whose ticks carry breaches of thresholds, as those of a monitor do."""

from typing import Any

from msgspec.structs import replace

from helios_desktop.core.model.observation import tick
from helios_desktop.core.model.remarks import with_remarks
from helios_desktop.core.model.threshold import Breach, Threshold
from tests.support.spec_messages import SpecDriver, send_latency

LATENCY_KEY = "latency:append_entries:avg"


class BreachDriver(SpecDriver):
    """A driver whose latency is calm at first. Its threshold is 20 ms, which is too low for a latency spike."""

    def __init__(self) -> None:
        super().__init__()
        self.breach: Breach | None = None
        self.calm(3)

    def calm(self, messages: int) -> None:
        """Send a latency within the limit every 5 s."""
        for _message in range(messages):
            send_latency(self, 2.5)

    def exceed(self, *averages_ms: float) -> None:
        """Send rising latencies every 5 s, which open a breach or become its worst value."""
        for average_ms in averages_ms:
            at_ns = self.now_ns
            send_latency(self, average_ms)
            if self.breach is None:
                self.breach = Breach(LATENCY_KEY, Threshold(above=20), "Latency above 20 ms", at_ns, 0, "")
            self.report(worst=average_ms, worst_text=f"{average_ms} ms", worst_ns=at_ns)

    def recover(self) -> None:
        """End the breach now, and close it after 30 calm seconds."""
        self.report(until_ns=self.now_ns, is_end_seen=True)
        self.calm(6)
        self.report(is_closed=True)

    def report(self, **changes: Any) -> None:
        """Change the breach's fields, and put it on a tick."""
        assert self.breach is not None
        self.breach = replace(self.breach, **changes)
        self.see(with_remarks(tick(self.now_ns), [self.breach]))
        if self.breach.is_closed:
            self.breach = None


def one_breach() -> BreachDriver:
    """Return a driver with a past breach of 15 s, whose peak was 37 ms."""
    driver = BreachDriver()
    driver.exceed(25, 30, 37)
    driver.recover()
    return driver
