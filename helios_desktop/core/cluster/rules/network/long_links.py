"""Finds the links with long round trips, from what the members at both ends measure.

A member publishes a moving average. So one late probe looks like a slow link, but then the next value is far lower.
And if a process is paused, its peers measure long round trips to it, while it measures none itself.
"""

from collections.abc import Iterator
from itertools import combinations
from typing import Final, NamedTuple

from helios_desktop.core.cluster.health.writes import BEYOND_DISTANCE_MS
from helios_desktop.core.cluster.rules.facts import Facts
from helios_desktop.core.cluster.rules.rule import takes_part
from helios_desktop.core.model.formatting import latency_text, two_digits
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.model.report import PeerRoundTrip, Sourced
from helios_desktop.core.model.timestamps import NS

_LONG_MS: Final = 150
"""As in etcd's own alert rules."""
_TIMES_USUAL: Final = 3
_FADING: Final = 0.6
"""When the delay is over, each value is a third of the one before."""
_VALID_NS: Final = 45 * NS
FADES_NS: Final = 120 * NS
_OTHER_CAUSES: Final = frozenset({"frozen", "overload", "partitioned", "starved", "unreachable"})
"""These delay the probes as well, and the average shows that for a minute longer."""


class LongLink(NamedTuple):
    """A link with long round trips.

    ms: the lower value of the two ends; usual_ms: it has been at most this before
    """

    ends: tuple[str, str]
    ms: float
    usual_ms: float
    evidence: Observation

    @property
    def _has_risen(self) -> bool:
        return self.ms >= _TIMES_USUAL * self.usual_ms

    @property
    def is_distance(self) -> bool:
        """Whether the distance between two regions can explain it."""
        return self.ms < BEYOND_DISTANCE_MS and not self._has_risen

    @property
    def detail(self) -> str:
        """What was measured, in a few words."""
        return f"round trips of {latency_text(two_digits(self.ms))}"

    @property
    def text(self) -> str:
        """A sentence with the evidence."""
        usual = f", instead of at most {latency_text(two_digits(self.usual_ms))}" if self._has_risen else ""
        return f"Round trips between {' and '.join(self.ends)} take about {latency_text(two_digits(self.ms))}{usual}."


def find_long_links(facts: Facts) -> Iterator[LongLink]:
    """Yield the links between members that take part, if the last two values of both ends are long."""
    if not any(
        trip.value.ms >= _LONG_MS for end in facts.evidence.valid.values() for trip in end.report.round_trips.values()
    ):
        return
    for node, peer in combinations(sorted(member for member in facts.members if _is_undisturbed(facts, member)), 2):
        there, back = _round_trip(facts, node, peer), _round_trip(facts, peer, node)
        if there is not None and back is not None and _is_long(there.value) and _is_long(back.value):
            lower = min(there, back, key=lambda round_trip: round_trip.value.ms)
            usual_ms = min(there.value.usual_ms, back.value.usual_ms)
            yield LongLink((node, peer), lower.value.ms, usual_ms, lower.observation)


def has_round_trips_to_peers(facts: Facts, node: str) -> bool:
    """Return whether the member takes part, and has lately published a round trip."""
    return takes_part(facts, node) and any(_round_trip(facts, node, peer) for peer in facts.members)


def _round_trip(facts: Facts, node: str, peer: str) -> Sourced[PeerRoundTrip] | None:
    observer, listed = facts.evidence.observers.get(node), facts.state.members.get(peer)
    found = None if observer is None or listed is None else observer.report.round_trips.get(listed.member_id)
    return found if found is not None and facts.now_ns - found.at_ns <= _VALID_NS else None


def _is_long(found: PeerRoundTrip) -> bool:
    return min(found.ms, found.before_ms) >= _LONG_MS and found.ms >= _FADING * found.before_ms


def _is_undisturbed(facts: Facts, node: str) -> bool:
    return takes_part(facts, node) and not any(facts.recent(node, cause, FADES_NS) for cause in _OTHER_CAUSES)
