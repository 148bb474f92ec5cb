"""Seeded random runs of one threshold, whose breaches, rows and alerts are checked against the messages that were sent.

The checks use no internals of the tracker, and allow a few seconds of slack around each wait.
"""

import random
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import pairwise, takewhile
from typing import Final, NamedTuple

import pytest

from helios_desktop.core.model.observation import Cause, Phase
from helios_desktop.core.model.threshold import Breach, CloseReason, Threshold
from helios_desktop.core.timeline.breach_rows import BreachRowBuilder
from tests.support.alerts.threshold_cluster import ERRORS, LATENCY, QUEUE, ThresholdCluster, settings_with
from tests.support.examples import IS_FUZZING
from tests.support.reducer_driver import NS, THREE, latency, peer

P99: Final = "latency:append_entries:p99"
TICK_S: Final = 2
GAP_S: Final = 20
CALM_S: Final = 30
LOST_S: Final = 300
RATE_PERIODS_S: Final = (2, 4, 6)

# An edit switches between the two limits. The three ranges of load are within both, between them and beyond both.
LIMITS: Final = (100, 200)
LOW: Final = (10, 90)
MEDIUM: Final = (110, 190)
HIGH: Final = (210, 900)
IDLE_LOAD: Final = 5


class Subject(NamedTuple):
    """A graph, the side of its limit, and the intervals at which its values may be sent.

    A run describes values as *load*, for which higher is always worse.
    """

    key: str
    direction: str = "above"
    periods_s: tuple[int, ...] = (2, 4)

    def value(self, load: float) -> float:
        """Convert a load to the graph's value, or the reverse."""
        return load if self.direction == "above" else 1000 - load


SUBJECTS: Final = {
    "gauge": Subject(QUEUE),
    "average": Subject(LATENCY),
    "percentile": Subject(P99),
    "rate-above": Subject(ERRORS, "above", RATE_PERIODS_S),
    "rate-below": Subject(ERRORS, "below", RATE_PERIODS_S),
}


class Sample(NamedTuple):
    """The worst load that was sent at one tick. Times are seconds since the run's start, unaffected by clock steps."""

    at_s: int
    load: float


def covered_s(samples: Sequence[Sample], longest_gap_s: int = GAP_S) -> int:
    """Return the time that the samples span, excluding longer gaps."""
    gaps_s = (later.at_s - earlier.at_s for earlier, later in pairwise(samples))
    return sum(gap_s for gap_s in gaps_s if gap_s <= longest_gap_s)


def trailing(samples: Sequence[Sample], matches: Callable[[Sample], bool]) -> list[Sample]:
    """Return the longest suffix whose samples all match."""
    return list(takewhile(matches, reversed(samples)))[::-1]


class RandomRun(ThresholdCluster):
    """A cluster in which one line carries the load, while any others are idle. Every tick checks the rules."""

    def __init__(self, subject: Subject, seed: int, for_s: int | None = None) -> None:
        self.rng = random.Random(f"{subject.key} {subject.direction} {seed}")
        self.subject = subject
        self.limit = LIMITS[0]
        self.for_s = self.rng.choice([0, 10, 40, 60]) if for_s is None else for_s
        self.period_s = self.rng.choice(subject.periods_s)
        self.is_rate = subject.key == ERRORS
        self.slack_s = 2 * self.period_s + (12 if self.is_rate else 3)  # a rate is averaged over several messages

        # The cluster
        self.second = 0
        self.leader = "node1"
        self.term = 1
        self.load: float | None = IDLE_LOAD
        self.total = 0.0
        self.sent_s = 0
        self.sent_total = 0.0
        self.connected_s = dict.fromkeys(THREE, 0)

        # The evidence
        self.samples: list[Sample] = []
        self.loaded_line = Sample(0, IDLE_LOAD)
        self.reported_without_values_s = 0
        self.interruptions_s: list[int] = []
        self.launched_s = 0
        self.edited_s = -1
        self.lost_s = -LOST_S
        self.restarted_s = 0
        """The last time at which the wait for a breach was allowed to restart."""

        # The results so far
        self.breach: Breach | None = None
        self.is_alert_due = False
        self.counts = Counter[str]()
        super().__init__(self._thresholds())

    def _thresholds(self) -> dict[str, Threshold]:
        limit = {self.subject.direction: self.subject.value(self.limit)}
        thresholds = {self.subject.key: Threshold(**limit, for_s=self.for_s)}
        if self.subject.key == LATENCY:
            thresholds[P99] = Threshold(above=1)  # every average exceeds this, but the gateway sends no percentiles
        return thresholds

    # The scenario

    def play_phase(self, loads: tuple[int, int] | None) -> None:
        """Send a load from this range, or no values, with a random kind of disturbance."""
        self.set_load(loads)
        disturb = self.rng.choice(
            [self.reconnect, self.outage, self.elect, self.step_clock, self.restart, self.toggle_mute, self.edit]
        )
        interval_s = self.rng.choice([8, 24, 40])
        for _repeat in range(self.rng.choice([1, 2, 3])):
            self.advance(interval_s)
            print(f"{self.second} s: {disturb.__name__}")
            disturb()

    def set_load(self, loads: tuple[int, int] | None) -> None:
        """Choose the next load from this range, or stop the values."""
        self.load = None if loads is None else self.rng.randint(*loads)
        print(f"{self.second} s: load {self.load}")

    def reconnect(self, away_s: int = TICK_S) -> None:
        """Drop the connection to one gateway or to all, and restore it after `away_s`."""
        nodes = self.rng.choice([THREE, (self.rng.choice(THREE),)])
        for node in nodes:
            del self.connected_s[node]
            self.phase(node, Phase.BACKOFF, Cause.SERVER_CLOSED, attempt=1)
        self.advance(away_s)
        self.live(*nodes)
        self._on_connected(nodes)

    def outage(self) -> None:
        """Disconnect for long enough to cause a gap."""
        self.reconnect(self.rng.choice([30, 70]))

    def elect(self) -> None:
        """Make a follower the leader."""
        followers = [node for node in THREE if node != self.leader]
        self.leader = self.rng.choice(followers)
        if self.subject.key == P99 and self.leader == followers[-1]:
            self.restarted_s = self.second  # the slow follower's line ends, which leaves the graph within its limit
        self.term += 1
        self.interruptions_s.append(self.second)
        self._send_statuses()

    def step_clock(self) -> None:
        """Change the monitor's system clock."""
        by_ns = self.rng.choice([-3600, 5, 3600]) * NS
        self.monitor.clock.wall_ns = lambda: self.now_ns + by_ns
        self.monitor.feed.prepare_tick()
        self.monitor.clock.shift_ns = 0
        self.now_ns += by_ns

    def restart(self) -> None:
        """Relaunch from the stored state a minute later."""
        self.replace_monitor(resumes=True)
        self._pass_time(60)
        self.launched_s = self.restarted_s = self.second
        self.reported_without_values_s = 0
        self._on_connected(THREE)

    def toggle_mute(self) -> None:
        """Mute or unmute the cluster."""
        self.is_muted = not self.is_muted

    def edit(self) -> None:
        """Switch the threshold to the other limit."""
        self.limit = next(limit for limit in LIMITS if limit != self.limit)
        self.edited_s = self.restarted_s = self.second
        self.settings = settings_with(self._thresholds())

    def _on_connected(self, nodes: Sequence[str]) -> None:
        self.connected_s |= dict.fromkeys(nodes, self.second)
        self.interruptions_s.append(self.second)
        self._send_statuses()

    # The messages

    def advance(self, seconds: int) -> None:
        """Send messages and ticks, and check the rules after each tick."""
        for _tick in range(seconds // TICK_S):
            self._pass_time(TICK_S)
            self.now_ns += TICK_S * NS - NS // 2
            if self.connected_s:
                self.reported_without_values_s += TICK_S
            if self.second % (2 * TICK_S) == 0:
                self._send_statuses()
            if self.second % self.period_s == 0:
                self._send_values()

            self.now_ns += NS // 2
            self.tick()
            self._check()

    def _pass_time(self, seconds: int) -> None:
        self.second += seconds
        self.commit += seconds
        self.total += seconds * self.subject.value(self.load or IDLE_LOAD)

    def _send_statuses(self) -> None:
        absent = tuple(node for node in THREE if node not in self.connected_s)
        self.beat(self.leader, self.term, self.commit, but=absent)

    def _send_values(self) -> None:
        # The monitor ignores a connection's first values, because a gateway may repeat old ones.
        senders = [node for node, since_s in self.connected_s.items() if self.second - since_s >= 4]
        source = self.leader if self.subject.key in (LATENCY, P99) else "node1"
        idle_senders = [node for node in senders if node != source and self.subject.key == QUEUE]
        for node in idle_senders:
            self.send(node, queue=IDLE_LOAD)
        if source in senders:
            self._send_load(source)

        if source in senders and self.load is not None:
            is_first = self.sent_s <= self.connected_s[source] or self.second - self.sent_s > self.period_s
            rate = (self.total - self.sent_total) / self.period_s
            self.sent_s = self.second
            self.sent_total = self.total
            if self.is_rate and is_first:
                return  # a rate needs two values
            self.loaded_line = Sample(self.second, self.subject.value(rate) if self.is_rate else self.load)
            self.samples.append(self.loaded_line)
            self.reported_without_values_s = 0
        elif idle_senders and self.loaded_line.load <= self.limit:
            self.samples.append(Sample(self.second, IDLE_LOAD))

    def _send_load(self, node: str) -> None:
        if self.load is None:
            self.frame(node, "custom_metrics", {"queue": None, "errors": None})
            self.restarted_s = self.second
        elif self.subject.key == QUEUE:
            self.send(node, queue=self.load)
        elif self.subject.key == ERRORS:
            self.send(node, errors=self.total)
        elif self.subject.key == LATENCY:
            self.send(node, latency=self.load)
        else:
            followers = [peer(member) for member in THREE if member != node]
            for follower, p99 in zip(followers, (IDLE_LOAD, self.load), strict=True):
                follower["last_contact_unix"] = self.now_ns // NS
                follower["append_entries"] |= {"count": self.second, "p99_value_ms": p99, "max_value_ms": p99}
            self.frame(node, "latency", latency(*followers))

    # The rules

    def _check(self) -> None:
        assert set(self.state.breaches) <= {self.subject.key}, "an average was compared with a percentile's limit"
        previous = self.breach
        self.breach = self.state.breaches.get(self.subject.key)

        for closed in self.closed:
            self._check_closed(closed)
        if self.breach is None:
            self._check_no_breach()
        else:
            if previous is None or self.closed:
                self._check_opened(self.breach, is_successor=previous is not None)
            self._check_open(self.breach)
            self._check_row(self.breach)
        self._check_alerts()

        self.closed.clear()
        self.notified.clear()

    def _limit_of(self, breach: Breach) -> float:
        return self.subject.value(breach.threshold.limit)

    def _second_of(self, at_ns: int) -> float:
        return self.second - (self.now_ns - at_ns) / NS

    def _watched_s(self, samples: Sequence[Sample]) -> int:
        """Return the time that must count towards a wait, including short gaps."""
        watched_s = covered_s(samples, GAP_S - 6)
        if self.is_rate:  # after each gap, a rate needs several messages
            gap_count = sum(later.at_s - earlier.at_s > self.period_s for earlier, later in pairwise(samples))
            watched_s -= gap_count * self.slack_s
        return watched_s

    def _check_no_breach(self) -> None:
        beyond = trailing(self.samples, lambda sample: sample.load > self.limit and sample.at_s > self.restarted_s)
        if beyond and beyond[-1].at_s == self.second:
            assert self._watched_s(beyond) < self.for_s + self.slack_s, "no breach opened"

    def _check_opened(self, breach: Breach, *, is_successor: bool) -> None:
        self.counts["successor" if is_successor else "opened"] += 1
        limit = self._limit_of(breach)
        since_s = self._second_of(breach.since_ns)
        samples = [sample for sample in self.samples if sample.at_s >= since_s - self.slack_s]
        beyond = [sample for sample in samples if sample.load > limit]
        assert beyond, "a breach opened without a value beyond its limit"
        assert is_successor or covered_s(beyond) >= self.for_s - self.slack_s, "a breach opened early"

        # Only a rate may still be beyond the limit for a moment after the load has dropped.
        settled = [sample for sample in samples if since_s <= sample.at_s < self.second - TICK_S]
        within = [sample for sample in settled if sample.load <= limit]
        assert not within or (self.is_rate and covered_s(within) < self.slack_s), "a row includes time within its limit"

    def _check_open(self, breach: Breach) -> None:
        limit = min(self.limit, self._limit_of(breach))
        within = trailing(self.samples, lambda sample: sample.load <= limit and sample.at_s > self.launched_s)
        if self.loaded_line.load <= limit:
            calm_s = self._watched_s(within)
            assert calm_s < max(CALM_S, self.for_s) + self.slack_s, "a breach outlived its recovery"
        assert self.reported_without_values_s < LOST_S + 2 * CALM_S + self.for_s, "a breach outlived its values"

    def _check_closed(self, breach: Breach) -> None:
        self.counts[breach.reason or "recovered"] += 1
        limit = self._limit_of(breach)
        if breach.reason is None:
            within = trailing(self.samples[:-2], lambda sample: sample.load <= limit)
            calm_s = covered_s(within + self.samples[-2:])
            assert within, "a breach recovered without a value within its limit"
            assert calm_s >= max(CALM_S, self.for_s) - self.slack_s, "a breach closed early"
        elif breach.reason is CloseReason.CHANGED:
            assert self.edited_s >= self._second_of(breach.since_ns), "a breach blames an edit that was not made"
        else:
            assert breach.reason is CloseReason.NO_VALUES
            earlier = [sample for sample in self.samples if sample.at_s < self.second - self.slack_s]
            last_s = max(sample.at_s for sample in earlier if sample.load > limit)
            assert self.second - last_s >= LOST_S - self.slack_s, "values were not awaited"

    def _check_row(self, breach: Breach) -> None:
        (row,) = BreachRowBuilder().rows(self.state, self.now_ns)
        limit = self._limit_of(breach)
        since_s = self._second_of(breach.since_ns)
        lookback_s = self.slack_s if self.is_rate else self.period_s
        beyond = [sample for sample in self.samples if sample.at_s >= since_s - lookback_s and sample.load > limit]
        claimed_s = row.shortest_ns / NS
        assert claimed_s <= beyond[-1].at_s - beyond[0].at_s + 50 + self.slack_s, "a row claims too much time"

        worst = self.subject.value(breach.worst)
        assert limit < worst <= max(sample.load for sample in beyond) + 1, "a row's worst value was never sent"
        if limit == self.limit:
            watched = [sample for sample in beyond if sample.at_s >= since_s]
            interruption_count = sum(at_s >= since_s for at_s in self.interruptions_s)
            watched_s = covered_s(watched, self.period_s) - self.slack_s * (1 + interruption_count)
            assert claimed_s >= watched_s, "a row omits time beyond its limit"
            if not self.is_rate:
                # The verdict on the last value before a relaunch is never stored.
                stored = [sample for sample in watched if self.restarted_s < sample.at_s < self.second]
                assert all(sample.load <= worst for sample in stored), "a row omits its worst value"

    def _check_alerts(self) -> None:
        is_active = any(alert.until_ns is None for alert in self.alerting.all)
        if self.second - self.loaded_line.at_s >= LOST_S - self.slack_s:
            self.lost_s = self.second
        is_lost = self.second - self.lost_s <= self.slack_s  # values may return just too late

        # Once it is due, only a value within the present limit or a lack of values can end an alert. An edit cannot.
        recent = trailing(self.samples, lambda sample: sample.at_s >= self.loaded_line.at_s - self.slack_s)
        if is_lost or any(sample.load <= self.limit for sample in recent):
            self.is_alert_due = False
        elif self.breach is not None and self._limit_of(self.breach) == self.limit:
            self.is_alert_due = True
        assert is_active or not self.is_alert_due, "an alert is missing"

        for alert in self.notified:
            if alert.until_ns is None:
                self.counts["paged"] += 1
                within = trailing(self.samples, lambda sample: sample.load <= min(LIMITS))
                assert not self.is_muted, "a muted alert was announced"
                assert covered_s(within) < self.slack_s, "an alert was announced after the recovery"


def play(subject: Subject, seed: int, phase_count: int) -> None:
    """Play random phases, and then a breach that is edited, recovers, returns and loses its values."""
    run = RandomRun(subject, seed)
    print(f"for {run.for_s} s, with values every {run.period_s} s")
    run.advance(8)
    for loads in run.rng.choices([HIGH, MEDIUM, LOW, None], weights=[4, 2, 3, 1], k=phase_count):
        run.play_phase(loads)

    run.is_muted = False
    run.set_load(HIGH)
    run.advance(run.for_s + 30)
    run.edit()
    run.advance(10)
    run.play_phase(LOW)
    run.advance(max(CALM_S, run.for_s) + 30)

    run.play_phase(HIGH)
    run.advance(run.for_s + 30)
    run.set_load(None)
    run.advance(LOST_S + 2 * CALM_S + run.for_s)

    assert all(alert.until_ns is not None for alert in run.alerting.all), "an alert outlived its values"
    last_alert = max(run.alerting.all, key=lambda alert: alert.until_ns)
    assert "Its values stopped." in last_alert.text
    # The rules would hold trivially in a run without breaches.
    assert set(run.counts) >= {"opened", "paged", "successor", "recovered", CloseReason.CHANGED, CloseReason.NO_VALUES}


@pytest.mark.parametrize("subject", SUBJECTS)
def test_breach_rules(subject: str) -> None:
    play(SUBJECTS[subject], seed=0, phase_count=2)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(1, 101 if IS_FUZZING else 3))
@pytest.mark.parametrize("subject", SUBJECTS)
def test_breach_rules_in_long_runs(subject: str, seed: int) -> None:
    play(SUBJECTS[subject], seed, phase_count=12)


def test_frequent_counter_with_lower_limit() -> None:
    """Two messages that are 2 s apart must not be read as the growth of a full 5 s window."""
    run = RandomRun(Subject(ERRORS, "below", periods_s=(2,)), seed=0, for_s=0)

    run.advance(20)

    assert not run.counts
