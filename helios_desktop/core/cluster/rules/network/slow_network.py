"""Writes wait for 0.5 s although the disks are fast, or a member's messages are so late that it seems to be lost."""

from collections.abc import Iterator
from typing import Final

from helios_desktop.core.cluster.health.writes import is_behind, is_starved, slow_wait_s, waiting_s
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.probable_cause import in_hindsight
from helios_desktop.core.cluster.rules.rule import ON_HOST, Rule, Step
from helios_desktop.core.model.formatting import latency_text, two_digits
from helios_desktop.core.model.health import Finding

_FAST_SYNC_MS: Final = 50.0


def _find(facts: Facts) -> Iterator[Finding]:
    yield from in_hindsight(facts, "slow_network")
    evidence, nodes = facts.evidence, facts.writes.troubled
    if len(nodes) < max(2, evidence.quorum) or (wait_s := waiting_s(evidence, nodes)) < slow_wait_s(evidence):
        return
    # A write waits for the disks, for its turn to be applied, and for a round trip.
    syncs_ms = [measurement.sync_ms or 0 for node in nodes for measurement in evidence.measurements(node)[-3:]]
    if max(syncs_ms) < _FAST_SYNC_MS and not any(
        is_behind(evidence, node) or is_starved(evidence, node) for node in nodes
    ):
        wait = latency_text(two_digits(1000 * wait_s))
        text = f"Writes wait for about {wait}, although the disks are fast and nothing waits to be applied."
        yield Finding(nodes=nodes, text=text, evidence=evidence.observers[nodes[0]].report.measured, is_probable=True)


RULE = Rule(
    name="slow_network",
    condition=_find,
    reads="the writes that wait, the log syncs, and how late each member's reports arrive",
    rank=40,
    label="Slow",
    active="{nodes} {is} {probably}slow to respond",
    resolved="{nodes} {was} {probably}slow to respond{duration}",
    why="a slow network delays the messages to and from a member",
    begins="The delays began",
    ends="The delays ended",
    advice=(
        Step("Check the network between {ends}.", "Heartbeats arrived too late.", "ping -c 20 {host}"),
        Step("Check the disk{pl} of {nodes}.", "A slow disk delays responses as well.", ON_HOST + "iostat -x 1 5"),
    ),
    review=(
        Step("Check what was loading the network between {ends} at {at}.", command=ON_HOST + "journalctl {period}"),
        Step("Compare the round trip now with the heartbeat interval.", command="ping -c 20 {host}"),
    ),
    graphs=("latency", "round_trip"),
    disturbs=True,
    is_about_network=True,
    is_slowness=True,
)
