"""A monitor that has received some observations, and the text of the terminal view."""

import random
from collections.abc import Iterable

from msgspec.structs import replace

from helios_desktop.cli.terminal.page import Choices, page
from helios_desktop.cli.terminal.view_state import ViewReader
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_protocol.timestamps import NS
from tests.support.etcd.captures import START_NS, observations

DOMAIN = ".eu-west-1.compute.internal"
REAL_NAMES = {"n1": f"ip-10-0-12-214{DOMAIN}", "n2": f"ip-10-0-13-87{DOMAIN}", "n3": f"ip-10-0-11-35{DOMAIN}"}


class PlayedMonitor(Monitor):
    """Its clock is `late_s` after the last observation."""

    def __init__(self, played: Iterable[Observation] = ()) -> None:
        config = ClusterConfig("k8s-prod", parse_addresses("etcd://127.0.0.1:2379"), Credentials(), environment="PROD")
        super().__init__(config, now_ns=lambda: 0, rng=random.Random(1))
        self.late_s = 0
        self.play(played)

    def now_ns(self) -> int:
        """Return the time of the last observation, plus `late_s`."""
        return self.state.now_ns + self.late_s * NS

    def play(self, played: Iterable[Observation]) -> None:
        """Receive more observations."""
        for observation in played:
            self.apply(observation)


def captured(
    capture: str, until_s: float, names: dict[str, str] = REAL_NAMES, since_s: float = -1
) -> list[Observation]:
    """Return a part of the capture of a real etcd, with other names for its members."""
    found = []
    for observation in observations(capture):
        text = observation.text
        for old, new in names.items():
            text = text.replace(f'"{old}"', f'"{new}"')
        if since_s < (observation.received_ns - START_NS) / NS <= until_s:
            found.append(replace(observation, text=text))
    return found


def screen(monitor: Monitor, width: int = 120, height: int = 35, choices: Choices | None = None) -> str:
    """Return the text of the view, with ordinary spaces."""
    lines = page(ViewReader(monitor).take(), choices or Choices(), [], width, height)
    assert [line.cell_length for line in lines] == [width] * height
    return "\n".join(line.plain for line in lines).replace("\xa0", " ")
