"""Ground truth derived from real member logs during faults. See `fixtures/captured_logs`."""

from itertools import pairwise

import pytest

from tests.support.etcd.logs import leaderships, parse_logs, was_right
from tests.support.files import FIXTURES

pytestmark = pytest.mark.real_server

LOGS = {path.stem: path.read_text("utf-8").splitlines() for path in (FIXTURES / "captured_logs").glob("*.log")}
"""Leader n2 was killed, then n3 frozen; n2 transferred leadership to n1, which lost both others."""
TRUTHS = parse_logs(LOGS)
LED = leaderships(TRUTHS)


def test_leaderships_have_member_and_term() -> None:
    assert [(leadership.member, leadership.term) for leadership in LED] == [("n2", 2), ("n3", 3), ("n2", 4), ("n1", 5)]


def test_last_leadership_is_ongoing() -> None:
    end_s = LED[-1].start_s
    last = leaderships([truth for truth in TRUTHS if truth.at_s <= end_s])[-1]
    assert last.member == "n1"
    assert last.end_s is None


def test_killed_leader_is_leader_until_the_others_notice() -> None:
    killed_s = next(truth.at_s for truth in TRUTHS if truth.leader == "n2" and truth.serving == {"n1", "n3"})
    assert LED[0].end_s is not None
    assert LED[0].end_s > killed_s + 1
    # Both are right: the others still follow it, but it does not run.
    assert was_right(TRUTHS, "leader", "n2", killed_s, killed_s)
    assert was_right(TRUTHS, "has_leader", False, killed_s, killed_s)
    assert was_right(TRUTHS, "reachability n2", "unreachable", killed_s, killed_s)


def test_frozen_leader_is_replaced_in_the_next_term() -> None:
    frozen, following = LED[1:3]
    assert frozen.end_s is not None
    assert was_right(TRUTHS, "reachability n3", "unreachable", frozen.end_s, frozen.end_s)
    assert not was_right(TRUTHS, "leader", "n3", following.start_s, following.start_s)
    assert was_right(TRUTHS, "reachability n3", "reachable", following.start_s, following.start_s + 1)


def test_starting_member_is_reachable_once_it_follows_the_leader() -> None:
    before, joined = next((old, new) for old, new in pairwise(TRUTHS) if new.term > 2 and "n2" in new.starting)

    assert "n2" not in joined.serving
    assert not before.is_right("reachability n2", "reachable")
    assert joined.is_right("reachability n2", "reachable")


def test_frozen_member_is_not_reachable() -> None:
    frozen = next(truth for truth in TRUTHS if truth.leader == "n3" and "n3" not in truth.serving)

    assert not frozen.is_right("reachability n3", "reachable")


def test_leader_without_quorum_is_no_leader() -> None:
    end_s = LED[-1].end_s
    assert end_s is not None
    assert not was_right(TRUTHS, "leader", "n1", end_s, end_s)
    assert not was_right(TRUTHS, "has_leader", True, end_s, end_s)
    assert was_right(TRUTHS, "term", 5, end_s, end_s)


def test_period_includes_initial_state() -> None:
    start_s = LED[0].start_s
    assert was_right(TRUTHS, "leader", "n2", start_s + 0.1, start_s + 0.2)
    assert not was_right(TRUTHS, "leader", "n3", start_s + 0.1, start_s + 0.2)
    assert was_right(TRUTHS, "leader", "n3", start_s + 0.1, start_s + 2)
