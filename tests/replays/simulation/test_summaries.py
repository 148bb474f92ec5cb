"""A text that speaks for several rows agrees with them, however close together the faults are.

1. A time, duration or status belongs to a row that the sentence names.
2. A range contains its rows, from their earliest possible start.
3. The worst row is named.
4. Every other warning or critical row is named or counted.
5. A cause or impact overlaps what it is given for.
6. A panel opened from a row is about that row.
"""

import math
from collections.abc import Iterator, Sequence
from datetime import UTC
from typing import Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.diagnosis.incidents.episodes import Episode, episode_about, episodes, identity
from helios_desktop.core.diagnosis.incidents.rows import incident_row, named_episodes
from helios_desktop.core.model.event_types import Severity
from helios_desktop.core.model.incident import Incident
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.projection.projection import blank_projection
from helios_desktop.core.timeline.incident_description import describe_incident
from helios_desktop.core.timeline.range_summary import summarize_range
from helios_desktop.core.timeline.row import Row, RowKind
from helios_desktop.core.timeline.timeline import LiveFeed, Timeline
from helios_protocol.timestamps import NS
from tests.replays.simulation.gateway import DIALECTS
from tests.replays.simulation.sleeps import PlannedFault, PlannedRun, SleepPlan
from tests.support.examples import examples
from tests.tiers import slow_except

SAME_NS: Final = 6 * NS
"""A status interval and a margin. Times that are this close count as equal."""


class Story(PlannedRun):
    """Two to five faults close together."""

    def observations(self) -> list[Observation]:
        """Run the story, and return what the monitor saw."""
        monitor = self._start_monitor()
        self._start_cluster()
        self._run_until(self._last_s)
        return monitor.seen

    def _faults(self) -> Iterator[PlannedFault]:
        rng = self._rng
        nodes = list(self.gateways)
        at_s = self.queue.now + 20
        for _count in range(rng.randint(2, 5)):
            length_s = rng.uniform(8, 30)
            affected = rng.sample(nodes, rng.choice((1, 1, len(nodes) // 2 + 1)))
            yield PlannedFault(rng.choice(("stop", "stop", "freeze", "cut")), affected, at_s, at_s + length_s)
            at_s += length_s + rng.uniform(1, 25)


def start_ns(row: Row) -> int:
    return row.outage.began_ns.earliest if row.outage and row.outage.is_begin_seen else row.at_ns


def overlap(one: Row, other: Row) -> bool:
    def end_ns(row: Row) -> float:
        return math.inf if row.is_lasting else row.end_ns or row.until_ns

    return start_ns(one) <= end_ns(other) + SAME_NS and start_ns(other) <= end_ns(one) + SAME_NS


def grade(row: Row) -> int:
    """Grade a row without `rank`: an outage of 3 s or more, then a dead node, then any other warning."""
    if row.outage:
        return 3 * (row.kind is RowKind.OUTAGES and row.outage.shortest_ns >= 3 * NS)
    return 2 if row.is_loss else int(matters(row))


def matters(row: Row) -> bool:
    return row.severity >= Severity.WARNING and row.kind is not RowKind.STEPS


def rows_in(episode: Episode, rows: Sequence[Row]) -> list[Row]:
    keys = set(map(identity, episode.items))
    return [row for row in rows if row.item and identity(row.item) in keys]


def check_line(incident: Incident, rows: Sequence[Row], now_ns: int) -> None:
    named, count = named_episodes(incident)
    named_rows = {row.key: row for episode in named for row in rows_in(episode, rows)}.values()
    line = incident_row(incident, now_ns, is_open=True)

    assert line.at_ns in {row.at_ns for row in rows if row.item in {*named[0].incident.faults, *named[0].items}}
    assert max(map(grade, named_rows)) == max(map(grade, rows))
    assert sum(matters(row) and row not in named_rows for row in rows) <= count


def check_causes(incident: Incident, rows: Sequence[Row], wins: Sequence[Row]) -> None:
    for episode in episodes(incident):
        own = episode.incident
        fault_keys = set(map(identity, own.faults))
        faults = [row for row in rows if row.fault and identity(row.fault) in fault_keys]
        for outage in (row for row in rows if faults and row.outage in own.outages):
            assert any(overlap(fault, outage) for fault in faults)

        own_wins = [win for win in wins if win.nodes == (own.new_leader,) and "first seen" not in win.text]
        assert not own_wins or any(overlap(fault, win) for fault in faults for win in own_wins)


def check_panels(incident: Incident, rows: Sequence[Row], state: ClusterState) -> None:
    for row in filter(matters, rows):
        assert row.item is not None
        assert identity(episode_about(incident, row.item).lead) == identity(row.item)
        assert (
            describe_incident(incident, state, UTC, state.now_ns, row=row).period.endswith("Ongoing.") == row.is_lasting
        )


def check_ticket(timeline: Timeline, state: ClusterState) -> None:
    worst = summarize_range(timeline, [state], (0, state.now_ns + 1)).worst
    if worst is not None:
        assert max(map(grade, worst.episode_rows)) == max(map(grade, timeline.incident_rows()))
        episode = worst.episode.incident
        said = (row for row in worst.episode_rows if row.outage in episode.outages or row.fault in episode.faults)
        assert all(episode.earliest_ns <= start_ns(row) for row in said)


def check_story(plan: SleepPlan) -> int:
    """Check the views every 10 s, and return the highest number of episodes in an incident."""
    observations = Story(plan).observations()
    projection = blank_projection(observations[0].received_ns, 1)
    timeline = Timeline()
    feed = LiveFeed()
    due_ns = 0
    most_episodes = 0
    for observation in observations:
        projection.apply(observation)
        state = projection.state
        if not state.open_incidents or state.now_ns < due_ns:
            continue

        due_ns = state.now_ns + 10 * NS
        timeline.update(feed.take(projection.log, state, state.now_ns))
        for incident in state.open_incidents:
            rows = [row for row in timeline.incident_rows() if row.incident and row.incident.key == incident.key]
            check_line(incident, rows, state.now_ns)
            check_causes(incident, rows, timeline.all_elections())
            check_panels(incident, rows, state)
            most_episodes = max(most_episodes, len(episodes(incident)))
        check_ticket(timeline, state)
    return most_episodes


@pytest.mark.slow
@examples(25)
@given(st.integers(0, 2**32), st.sampled_from(DIALECTS), st.sampled_from((3, 5)), st.booleans())
def test_texts_agree_with_their_rows(seed: int, dialect: str, nodes: int, watches_all: bool) -> None:
    check_story(SleepPlan(seed, 0, dialect=dialect, nodes=nodes, watches_all=watches_all))


@pytest.mark.parametrize("seed", slow_except([1, 2], 1))
def test_sample(seed: int) -> None:
    assert check_story(SleepPlan(seed, 0, dialect="ours", watches_all=True)) > 1
