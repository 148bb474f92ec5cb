"""Tests for merging and pruning notification logs."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.alerts.alert import Alert, AlertProblem
from helios_desktop.core.alerts.delivery.channels import AlertChannel
from helios_desktop.core.alerts.delivery.notification_log import (
    KEPT_ENTRIES,
    MAX_ENTRIES,
    REPEAT_NS,
    NotificationLog,
    create_entry,
    merge_logs,
    prune_log,
    with_channels,
    with_delivery,
    with_end_number,
    with_resolution,
    with_time_shift,
    with_update,
    with_vote,
)
from helios_desktop.core.model.event_types import Severity

WEBHOOK = AlertChannel.WEBHOOK
BLIND = Alert(1, "observer_lost", "", "No data.", Severity.WARNING, 0, 0)


@st.composite
def logs(draw: st.DrawFn) -> NotificationLog:
    """Generate a gateway's notification log by applying random operations to a fixed alert."""
    entry = create_entry({}, BLIND, "prod", "")
    for step in draw(st.lists(st.sampled_from(["continue", "deliver", "vote", "over", "end"]), max_size=6)):
        channel = draw(st.sampled_from(AlertChannel))
        at_ns = draw(st.integers(0, 2)) * REPEAT_NS
        if step == "deliver" and (notification := entry.due(channel)) is not None:
            entry = with_delivery(entry, channel, notification)
        elif step == "continue" and entry.resolved is None:
            entry = with_update(
                with_channels(entry, [channel]), replace(BLIND, severity=draw(st.sampled_from(Severity))), at_ns
            )
        elif step == "vote":
            entry = with_vote(entry, is_over=draw(st.booleans()))
        elif step == "over":
            entry = replace(entry, over=entry.over | {draw(st.sampled_from("ab"))})
        elif step == "end" and entry.resolved is None:
            entry = with_resolution(entry, "Over.", at_ns, is_end_seen=draw(st.booleans()))
    return {entry.active.id: entry}


@pytest.mark.slow
@given(logs(), logs(), logs())
def test_order_of_merges_does_not_matter(one: NotificationLog, two: NotificationLog, three: NotificationLog) -> None:
    assert merge_logs(one, one) == one
    assert merge_logs(one, two) == merge_logs(two, one)
    assert merge_logs(merge_logs(one, two), three) == merge_logs(one, merge_logs(two, three))


def test_alert_resent_when_it_names_new_problem() -> None:
    vague = replace(BLIND, kind="incident", text="No leader.")
    entry = with_channels(create_entry({}, vague, "prod", ""), [WEBHOOK])
    texts = []
    for nodes in ((), (), ("n1",), ("n1", "n3"), ("n3",), ("n1", "n3")):
        entry = with_update(entry, replace(vague, text=" ".join(nodes)), 0, frozenset(nodes))
        if (notification := entry.due(WEBHOOK)) is not None:
            entry = with_delivery(entry, WEBHOOK, notification)
            texts.append((notification.repeat, notification.text))
    assert texts == [(0, "No leader."), (1, "n1"), (2, "n1 n3")]


def resolved_alerts(count: int, *, is_delivered: bool) -> NotificationLog:
    log: NotificationLog = {}
    for number in range(count):
        alert = replace(BLIND, subject=str(number))
        entry = with_resolution(with_channels(create_entry(log, alert, "prod", ""), [WEBHOOK]), "Over.", number)
        while is_delivered and (notification := entry.due(WEBHOOK)) is not None:
            entry = with_delivery(entry, WEBHOOK, notification)
        log[entry.active.id] = entry
    return log


def test_only_the_latest_finished_entries_are_kept() -> None:
    log, dropped = prune_log(resolved_alerts(KEPT_ENTRIES + 5, is_delivered=True), [WEBHOOK])
    assert {int(entry.subject) for entry in log.values()} == set(range(5, KEPT_ENTRIES + 5))
    assert dropped == 0


def test_latest_end_is_kept_although_its_clock_is_behind() -> None:
    log = resolved_alerts(KEPT_ENTRIES + 1, is_delivered=True)
    key = next(iter(log))
    assert key in prune_log(log | {key: with_end_number(log[key], log)}, [WEBHOOK])[0]


def test_due_entries_are_dropped_only_if_the_log_is_full() -> None:
    active = create_entry({}, BLIND, "prod", "")
    log, dropped = prune_log({active.active.id: active} | resolved_alerts(MAX_ENTRIES, is_delivered=False), [WEBHOOK])
    assert len(log) == MAX_ENTRIES
    assert dropped == 1
    assert active.active.id in log


def test_colliding_ids_are_numbered() -> None:
    log: NotificationLog = {}
    for _alert in range(3):
        entry = create_entry(log, BLIND, "prod", "")
        log[entry.active.id] = entry
    assert list(log) == ["prod-observer_lost-0", "prod-observer_lost-0-2", "prod-observer_lost-0-3"]


def test_announcement_advances_once_occurrence_has_ended() -> None:
    outage = AlertProblem("outage", 7)
    entry = create_entry({}, BLIND, "prod", "")
    assert entry.announcement(AlertProblem("slow")) == "slow"
    assert entry.announcement(outage, taken={"outage 1"}) == "outage 1"

    entry = with_update(entry, BLIND, 0, frozenset({"outage 1", "outage 2"}))
    assert entry.announcement(outage) == "outage 2"
    assert entry.announcement(outage, taken={"outage 2"}) == "outage 3"
    assert replace(entry, over=frozenset({"outage 2"})).announcement(outage) == "outage 3"


def test_hourly_reminder_keeps_highest_severity() -> None:
    entry = create_entry({}, replace(BLIND, severity=Severity.CRITICAL), "prod", "")
    assert with_update(entry, BLIND, REPEAT_NS - 1) == entry
    assert with_update(entry, BLIND, REPEAT_NS).active == replace(entry.active, repeat=1)
    assert with_update(entry, replace(BLIND, kind="incident"), REPEAT_NS) == entry


def test_muted_resolution_is_due_only_after_delivered_alert() -> None:
    entry = with_resolution(with_channels(create_entry({}, BLIND, "prod", ""), [WEBHOOK]), "Over.", 5)
    resolution = replace(entry.active, text="Over.", until_ns=5)
    assert entry.due_end(WEBHOOK) is None
    assert with_delivery(entry, WEBHOOK, entry.active).due_end(WEBHOOK) == resolution
    assert with_delivery(entry, WEBHOOK, resolution).due_end(WEBHOOK) is None


def test_times_are_clamped_when_clock_is_set_back() -> None:
    entry = create_entry({}, replace(BLIND, since_ns=10), "prod", "")
    assert with_resolution(entry, "Over.", 5).resolved == replace(entry.active, text="Over.", until_ns=10)
    assert [with_time_shift(entry, by_ns).active.since_ns for by_ns in (-4, -11)] == [6, 0]


def test_merge_keeps_most_advanced_state() -> None:
    entry = with_channels(create_entry({}, BLIND, "prod", ""), [WEBHOOK])
    advanced = with_delivery(with_update(entry, BLIND, REPEAT_NS), WEBHOOK, entry.active)
    advanced = replace(with_resolution(advanced, "Over.", 5), votes=1, end_number=2, over=frozenset({"slow"}))
    assert merge_logs({"a": entry}, {"a": advanced, "b": entry}) == {"a": advanced, "b": entry}
    assert merge_logs({"a": advanced, "b": entry}, {"a": entry}) == {"a": advanced, "b": entry}


def test_merge_prefers_earliest_observed_end() -> None:
    entry = create_entry({}, BLIND, "prod", "")
    log = {"a": with_resolution(entry, "Over.", 5)}
    assert merge_logs({"a": with_resolution(entry, "Over.", 6)}, log) == log
    assert merge_logs({"a": with_resolution(entry, "Over.", 4, is_end_seen=False)}, log) == log
