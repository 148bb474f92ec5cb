"""Monitors with a reduced polling rate, as on an overloaded recorder.

`slowed` derives their observations from a recording. As a program, this is `helios-desktop` with the slowdown
in its first argument.
"""

import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from statistics import mode
from typing import Any, Final
from unittest.mock import patch

import msgspec
from msgspec.structs import replace

from helios_desktop.__main__ import main
from helios_desktop.core.model.observation import Kind, Observation, connection_change
from helios_desktop.core.sources.poll_rate import PollRate
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.live.metrics import GAUGES, Scrape
from helios_desktop.etcd.live.responses import MEMBER_LIST, METRICS, METRICS_PERIOD_NS, STATUS
from helios_protocol.timestamps import NS

SLOWDOWN_VARIABLE: Final = "LAB_SLOWDOWN"
"""The environment variable that makes the monitors of the lab poll less often."""
_STEP_NS: Final = NS // 10


def slowdown_of(observations: Sequence[Observation]) -> int:
    """Return the factor by which a monitor's polling was slowed."""
    return max((connection_change(item).slowdown for item in observations if item.kind is Kind.CONNECTION), default=1)


def slowed(observations: Sequence[Observation], slowdown: int, shift: int = 0) -> Iterator[Observation]:
    """Yield the observations that a monitor with this slowdown would make. Connection failures are not delayed.

    `shift` moves the polls earlier by that many seconds, and must be even.
    """
    phases = [_requested_ns(item) % METRICS_PERIOD_NS // _STEP_NS for item in observations if item.source == METRICS]
    phases = phases or [_requested_ns(item) % NS // _STEP_NS for item in observations if item.source == STATUS]
    origin_ns = mode(phases or [0]) * _STEP_NS - NS // 2 - shift * NS
    periods_ns = {STATUS: slowdown * NS, METRICS: slowdown * METRICS_PERIOD_NS}
    polls: dict[tuple[str, int, str], int] = {}
    skipping: set[str] = set()
    lists: dict[str, Observation] = {}
    scrapes: dict[str, Scrape] = {}
    for item in observations:
        name = item.observer
        if item.kind is Kind.CONNECTION:
            skipping.discard(name)
            lists.pop(name, None)
            yield _with_text(item, replace(connection_change(item), slowdown=slowdown))
        elif item.source == MEMBER_LIST and name in skipping:
            lists[name] = item
        elif item.source not in periods_ns:
            yield item
        else:
            key = (name, item.epoch, item.source)
            poll = (_requested_ns(item) - origin_ns) // periods_ns[item.source]
            is_kept = polls.get(key) != poll
            polls[key] = poll
            if item.source == METRICS:
                scrapes[name] = _added(scrapes.get(name), msgspec.json.decode(item.text, type=Scrape))
                if is_kept:
                    yield _with_text(item, scrapes.pop(name))
            elif is_kept:
                skipping.discard(name)
                yield item
                if name in lists:
                    yield replace(lists.pop(name), received_ns=item.received_ns)
            else:
                skipping.add(name)


def _requested_ns(observation: Observation) -> int:
    return observation.received_ns - int(msgspec.json.decode(observation.text)["took_ms"] * 1e6)


def _with_text(observation: Observation, body: object) -> Observation:
    return replace(observation, text=msgspec.json.encode(body).decode())


def _added(skipped: Scrape | None, scrape: Scrape) -> Scrape:
    """Merge the counter increases from the preceding skipped scrape into `scrape`."""
    if skipped is None:
        return scrape
    if skipped.interval_ms is None or scrape.interval_ms is None:
        gauges = {name: value for name, value in scrape.values.items() if name.startswith(GAUGES)}
        return Scrape(scrape.took_ms, gauges, None, scrape.uptime_s, skipped.has_restarted or scrape.has_restarted)
    values = Counter({name: value for name, value in skipped.values.items() if not name.startswith(GAUGES)})
    values.update(scrape.values)
    return replace(scrape, values=dict(values), interval_ms=skipped.interval_ms + scrape.interval_ms)


def _run(slowdown: int) -> int:
    def slow_options(name: str, **options: Any) -> SessionOptions:
        options["pace"] = PollRate(slowdown)
        return SessionOptions(name, **options)

    with patch("helios_desktop.core.monitor.member_sessions.SessionOptions", slow_options):
        return main()


if __name__ == "__main__":
    sys.exit(_run(int(sys.argv.pop(1))))
