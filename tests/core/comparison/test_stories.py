"""Tests of *What changed* on seeded stories of three nodes, whose truth is known."""

import re
from collections import Counter
from datetime import UTC
from types import SimpleNamespace

import numpy as np
import pytest

from helios_desktop.core.cluster.state import ClusterState, RoleSpan
from helios_desktop.core.comparison.compare import History, compare
from helios_desktop.core.comparison.ranges import RangePair
from helios_desktop.core.comparison.wording import change_cells, onset_range, summary_comparison, summary_lines
from helios_desktop.core.graphs.periods import GraphPeriod
from helios_desktop.core.graphs.samples import Samples
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.model.member_report import Role
from helios_desktop.core.projection.history.series import SeriesKey
from helios_desktop.core.text.formatting import plain_numbers
from helios_protocol.timestamps import NS

HOUR, DAY = 3_600, 86_400
MONDAY = 1_799_020_800  # 4 January 2027, 00:00 UTC


def history(times, shown=None, roles=None, **gauges):
    """Return a history of gauges with a row per node, at `times` in seconds from `MONDAY`."""

    def load(since_ns, until_ns):
        part = slice(*times.searchsorted((since_ns / NS - MONDAY - 120, until_ns / NS - MONDAY + 120)))
        at_s = MONDAY + times[part].astype(float)
        series = {
            SeriesKey("gauge", name, "value", f"node{place}"): Samples(at_s, row[part], np.empty(0))
            for name, rows in gauges.items()
            for place, row in enumerate(np.atleast_2d(rows).astype(float), 1)
        }
        return [GraphPeriod(since_ns, until_ns, ClusterState(role_spans=roles or {}), series)] if len(at_s) else []

    timeline = SimpleNamespace(periods=list, all_elections=list, counts=lambda *_filter: Counter())
    return History(tuple((MONDAY + int(at)) * NS for at in shown or times[[0, -1]]), timeline, load)


def told(story, notes=()):
    return [plain_numbers(line) for line in summary_lines(story, notes, UTC)]


def noise(times, seed=1, nodes=3):
    return np.random.default_rng(seed).lognormal(0, 0.05, (nodes, len(times)))


def office(times):
    is_open = (abs(times % DAY - 13 * HOUR) < 4.5 * HOUR) & (times // DAY % 7 < 5)
    return 100 * (1 + 3 * is_open) * noise(times)


def nightly_job(times):
    length = np.random.default_rng(1).uniform(1_200, 4_000, 20)[times // DAY]
    return 10 * (1 + 8 * ((times - 2 * HOUR) % DAY < length)) * noise(times)


def sawtooth(times):
    return 3e8 * (1 + (times / np.array([[700], [1_100], [1_900]])) % 1)


def idle(times):
    return np.random.default_rng(1).random((3, len(times))) < 0.01


@pytest.mark.parametrize("workload", [office, nightly_job, sawtooth, idle])
@pytest.mark.parametrize("shown", [(DAY, 8 * DAY), (7 * DAY, 7.5 * DAY), (DAY, 2 * DAY)], ids=["week", "Monday", "day"])
def test_calm_workload_gets_a_calm_ticket(workload, shown):
    times = np.arange(0, 8 * DAY, 60)
    assert told(history(times, shown, load=workload(times)))[1:] == ["No change in 1 graph."]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(12))
def test_change_is_found_among_a_spike_and_an_election(seed):
    rng = np.random.default_rng(seed)
    times = np.arange(0, 5 * DAY, 60) if seed % 2 else np.arange(0, HOUR, 5)
    length = times[-1]
    began, elected, spiked = rng.uniform(0.25, 0.6, 3) * length
    factor, node = rng.uniform(2, 5), rng.integers(3)
    is_drift = seed % 4 == 1
    heap = 500 * noise(times, seed)
    heap[node] *= 1 + (factor - 1) * np.clip((times - began) / (length - began if is_drift else 1), 0, 1)
    heap[:, abs(times - spiked) < length / 500] *= 20
    leads = np.arange(3)[:, None] == (times > elected)

    comparison = summary_comparison(history(times, heap=heap, sessions=(10 + 400 * leads) * noise(times)))

    (change,) = comparison.changed
    assert (change.graph.title, change.lines) == ("heap", [f"node{node + 1}"])
    assert change.verdict.after / change.verdict.before == pytest.approx(factor, rel=0.25 if is_drift else 0.05)
    assert change.verdict.onset.is_drift is is_drift
    assert onset_range(comparison, change)[1] / NS - MONDAY == pytest.approx(began, abs=length / 30)


def test_ratio_that_falls_by_a_fifth_quotes_only_a_near_note():
    times = np.arange(0, 2 * HOUR, 5)
    story = history(times, hit_ratio=np.where(times < HOUR, 0.9, 0.72) * noise(times) ** 0.1)
    near, far = (new_note(text, 0, (MONDAY + at) * NS) for text, at in (("Deploy", HOUR - 60), ("Fine", HOUR + 900)))

    head, line = told(story, [near, far])

    assert "may be the daily rhythm" in head
    assert line == "hit_ratio, all nodes: 0.9 → 0.72 (-20%), at about Mon 4 Jan 01:00, near the note “Deploy”"
    assert told(story, [far])[1].endswith("01:00")


def test_drift_from_before_the_range_quotes_no_note():
    times = np.arange(0, 4 * DAY, 60)
    (line,) = told(history(times, heap=(DAY + times) * noise(times)), [new_note("Deploy", 0, (MONDAY + HOUR) * NS)])[1:]
    assert line.endswith("), rising throughout")


def test_change_at_the_edge_of_a_weekend_says_so():
    times = np.arange(3 * DAY, 7 * DAY, 60)
    assert told(history(times, load=np.where(times < 5 * DAY, 100, 40) * noise(times)))[1].endswith("weekend began")


def test_change_that_was_undone():
    times = np.arange(0, 6 * HOUR, 15)
    (line,) = told(history(times, queue=np.where(abs(times - 3 * HOUR) < HOUR / 2, 90, 10)))[1:]
    assert line == "queue (for a while): 10 → 90 (×9), at about Mon 4 Jan 02:30"


def test_five_changes_are_listed_twelve_named_and_the_rest_counted():
    times = np.arange(0, 600, 5)
    lines = told(history(times, **{f"g{size}": np.where(times < 300, 1, size) for size in range(2, 22)}))
    assert [line.partition(":")[0] for line in lines[1:6]] == ["g21", "g20", "g19", "g18", "g17"]
    assert lines[6:] == [f"Also changed: {', '.join(f'g{size}' for size in range(16, 4, -1))} and 3 more."]


@pytest.mark.parametrize(("length", "has_section"), [(290, False), (310, True)])
def test_short_range_has_no_section(length, has_section):
    times = np.arange(0, length, 5)
    assert bool(told(history(times, queue=noise(times)))) is has_section


def test_clock_is_left_out_but_not_a_level_with_such_a_name():
    times = np.arange(0, HOUR, 5)
    story = history(times, uptime_seconds=100 + times, pool_total=np.where(times < 1_800, 10, 30))
    assert [change.graph.title for change in summary_comparison(story).changes] == ["pool_total"]


def test_lone_node_whose_role_changed():
    times = np.arange(0, HOUR, 5)
    spans = RoleSpan(Role.LEADER, 1, 0), RoleSpan(Role.FOLLOWER, 2, (MONDAY + 1_800) * NS)
    sessions, heap = (np.where(times < at, 400, 100) for at in (1_800, 2_700))
    lines = told(history(times, roles={"node1": spans}, sessions=sessions, heap=heap))
    assert {line.partition(":")[0]: re.findall("node1's.*", line) for line in lines[1:]} == {
        "sessions": ["node1's role changed: it stopped being the leader"],
        "heap": [],
    }


def test_part_that_would_be_reduced_is_read_in_halves():
    times = np.arange(0, 2 * HOUR, 5)
    story = history(times, queue=np.where(times < HOUR, 1, 9))

    def load(since_ns, until_ns):
        is_long = until_ns - since_ns > 1_000 * NS
        return [
            period._replace(is_reduced=True, series={}) if is_long else period
            for period in story.load(since_ns, until_ns)
        ]

    start, middle, end = ((MONDAY + hours * HOUR) * NS for hours in range(3))
    shares = []
    comparison = compare(
        History(story.span, story.timeline, load), RangePair((start, middle), (middle, end)), shares.append
    )
    assert change_cells(comparison.changes[0]) == ("queue", "1", "9", "×9")
    assert shares == sorted(set(shares)) != [0]


def test_node_that_changed_far_more_than_the_others_is_named():
    times = np.arange(0, HOUR, 5)
    (line,) = told(history(times, queue=np.where(times < 1_800, 10, [[20], [20], [500]])))[1:]
    assert line == "queue, all nodes: 10 → 20 (×2), at about Mon 4 Jan 00:30, node3 reached 500"


@pytest.mark.parametrize("reset_days", [2.5, 4.5, 6, 6.5])
def test_leak_is_found_although_a_restart_reset_it(reset_days):
    times = np.arange(0, 7 * DAY, 60)
    heap = 100 + 150 * np.where(times < reset_days * DAY, times, times - reset_days * DAY) / DAY
    (change,) = summary_comparison(history(times, heap=heap * noise(times, nodes=1))).changed
    assert change.verdict.onset.is_drift
    assert change.verdict.after > 2 * change.verdict.before


@pytest.mark.parametrize(
    ("days", "since_h", "until_h", "text"),
    [
        (7, 36, 84, "queue (for a while): 10 → 100 (×10), at about Tue 5 Jan 12:00"),
        (7, 166, 168, "queue: 10 → 100 (×10), at about Sun 10 Jan 2"),
        (1, 23.7, 24, "queue: 10 → 100 (×10), at about Mon 4 Jan 23:4"),
    ],
)
def test_plateau_of_days_and_one_at_the_very_end(days, since_h, until_h, text):
    times = np.arange(0, days * DAY, 60)
    queue = np.where((since_h * HOUR <= times) & (times < until_h * HOUR), 100, 10)
    assert told(history(times, queue=queue))[1].startswith(text)


@pytest.mark.parametrize("first_day", [11, 12])
def test_weekend_like_the_last_one_is_calm(first_day):
    times = np.arange(0, 15 * DAY, 60)
    story = history(times, (first_day * DAY, (first_day + 3) * DAY - 60), load=office(times))
    assert told(story)[1:] == ["No change in 1 graph."]


@pytest.mark.parametrize("spike_h", [1, 5])
def test_spike_does_not_replace_a_lasting_fall(spike_h):
    times = np.arange(0, 6 * HOUR, 15)
    queue = np.where(abs(times - spike_h * HOUR) < 900, 900, np.where(times < 3 * HOUR, 100, 20))
    assert told(history(times, queue=queue))[1].startswith("queue: 100 → 20")


def test_week_has_no_more_steps_than_a_day():
    times = np.arange(0, 7 * DAY, 60)
    assert summary_comparison(history(times, queue=noise(times, nodes=1))).step_ns == 7 * 5 * NS


def test_value_that_turns_negative_has_no_percentage():
    times = np.arange(0, 600, 5)
    assert "10 → -10 (changed)" in told(history(times, balance=np.where(times < 300, 10, -10)))[1]
