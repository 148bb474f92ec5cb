"""Tests for at-least-once delivery of alerts and resolutions across restarts and failovers."""

import errno
import json
import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest
from aiohttp import web

from helios_desktop.core.alerts.delivery import notification_log
from helios_desktop.core.alerts.delivery.channels import AlertChannel
from helios_desktop.core.config.settings import AlertSettings
from helios_desktop.core.journal.writer_thread import RecordingStatus
from helios_desktop.core.model.observation import ClockChange, tick
from helios_desktop.core.monitor.clock import shifted
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.system.atomic_file import AtomicFile
from helios_system.tasks import in_background
from tests.support.alerts.monitored_cluster import DAY, NIGHT, ClusterWithMonitor
from tests.support.alerts.receivers import KEY, Chat, chat, environment, python
from tests.support.reducer_driver import NS
from tests.support.waiting import until

pytestmark = pytest.mark.slow

__all__ = ["chat", "environment"]


@asynccontextmanager
async def running(settings: AlertSettings, path: Path | None = None) -> AsyncIterator[ClusterWithMonitor]:
    cluster = ClusterWithMonitor(settings, path)
    async with in_background(cluster.notifier.run(), "notifier"):
        yield cluster


async def delivered(cluster: ClusterWithMonitor, chat: Chat) -> list[dict[str, Any]]:
    """Wait for all due notifications, and return the ones received since the last call."""
    await until(lambda: not cluster.notifier.due_count(AlertChannel.WEBHOOK))
    return [chat.bodies.get_nowait() for _ in range(chat.bodies.qsize())]


def statuses(bodies: list[dict[str, Any]]) -> list[str]:
    return [body["status"] for body in bodies]


async def test_each_incident_has_its_own_id_which_its_end_repeats(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        for _incident in range(2):
            cluster.run(20, but=("node3",))
            cluster.run(90)
        bodies = await delivered(cluster, chat)
    assert statuses(bodies) == ["active", "resolved"] * 2
    first, first_end, second, second_end = bodies
    assert first["summary"].startswith("node3 is down.")
    assert first["id"] == first_end["id"]
    assert first["since"] == first_end["since"]
    assert first["id"] != second["id"] == second_end["id"]


async def test_failing_webhook_is_retried_for_as_long_as_it_takes(chat: Chat, caplog: pytest.LogCaptureFixture) -> None:
    chat.rejected = ""
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(40)
        await until(lambda: sum(cluster.slept_s) > 900)
        (problem,) = cluster.notifier.problems
        assert problem.startswith("Webhook: 127.0.0.1 refused the body of the notification (400 Bad Request).")
        chat.rejected = None
        assert statuses(await delivered(cluster, chat))[-2:] == ["active", "resolved"]
        assert cluster.notifier.problems == ()
    assert caplog.messages[1:] == ["webhook: notifications are delivered again"]
    assert KEY not in caplog.text


async def test_retry_after_is_respected(chat: Chat) -> None:
    chat.responses += [web.Response(status=503), web.Response(status=429, headers={"Retry-After": "40"})]
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        assert statuses(await delivered(cluster, chat)) == ["active"] * 3
    first_s, second_s = cluster.slept_s
    assert first_s < 40 <= second_s < 60


async def test_rejected_notification_does_not_block_others(chat: Chat) -> None:
    chat.rejected = "node3 is"
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(90)
        cluster.run(20, but=("node2",))
        while not (await chat.bodies.get())["summary"].startswith("node2"):
            pass


async def test_oldest_alert_goes_first_after_recovery(chat: Chat) -> None:
    chat.responses.append(web.Response(status=503))
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        for node in ("node3", "node2"):
            cluster.run(20, but=(node,))
            cluster.run(90)
        bodies = await delivered(cluster, chat)

    assert [body["summary"][:5] for body in bodies if body["status"] == "resolved"] == ["node3", "node2"]


async def test_broken_webhook_does_not_delay_the_command(tmp_path: Path) -> None:
    output_path = tmp_path / "got"
    command = python("import sys; open(sys.argv[1], 'a').write(sys.stdin.read() + '\\n')", output_path)
    async with running(AlertSettings(webhook="http://127.0.0.1:1/", command=command)) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(40)
        await until(lambda: not cluster.notifier.due_count(AlertChannel.COMMAND))
    assert statuses([json.loads(line) for line in output_path.read_text("utf-8").splitlines()]) == [
        "active",
        "resolved",
    ]


@pytest.mark.parametrize("is_disk_full", [False, True])
async def test_end_is_sent_after_a_restart(
    chat: Chat, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, is_disk_full: bool
) -> None:
    def no_space(_file: AtomicFile) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    settings = AlertSettings(webhook=chat.url)
    path = tmp_path / "alerts" / "prod.json"
    async with running(settings, path) as cluster:
        cluster.run(1)
        await until(path.exists)
        if is_disk_full:
            monkeypatch.setattr(AtomicFile, "sync", no_space)
        cluster.run(20, but=("node3",))
        (active,) = await delivered(cluster, chat)
    async with running(settings, path) as cluster:
        cluster.run(10)
        assert await delivered(cluster, chat) == []
        cluster.run(10)
        (resolution,) = await delivered(cluster, chat)
    assert resolution["status"] == "resolved"
    assert resolution["id"] == active["id"]
    assert "Its end was not observed" in resolution["text"]
    assert KEY not in path.read_text("utf-8")


async def test_incident_that_outlasts_a_restart_is_one_alert(chat: Chat, tmp_path: Path) -> None:
    settings = AlertSettings(webhook=chat.url)
    path = tmp_path / "prod.json"
    async with running(settings, path) as cluster:
        cluster.run(20, but=("node3",))
        (active,) = await delivered(cluster, chat)
    async with running(settings, path) as cluster:
        cluster.run(60, but=("node3",))
        assert await delivered(cluster, chat) == []
        cluster.run(40)
        (resolution,) = await delivered(cluster, chat)
    assert resolution["id"] == active["id"]
    assert resolution["summary"].startswith("node3 was down")


async def test_alert_stored_with_old_wording_is_not_resent(chat: Chat, tmp_path: Path) -> None:
    settings = AlertSettings(webhook=chat.url)
    path = tmp_path / "prod.json"
    async with running(settings, path) as cluster:
        cluster.run(20, but=("node3",))
        (active,) = await delivered(cluster, chat)
    log = json.loads(path.read_text())
    log[active["id"]]["active"]["text"] = "node3 is down; before that, the membership changed (node3 added)."
    path.write_text(json.dumps(log))

    async with running(settings, path) as cluster:
        cluster.run(60, but=("node3",))
        assert await delivered(cluster, chat) == []
        cluster.run(40)
        (resolution,) = await delivered(cluster, chat)
    assert (resolution["id"], resolution["status"]) == (active["id"], "resolved")


async def test_previous_run_alert_stays_open_without_data(chat: Chat, tmp_path: Path) -> None:
    settings = AlertSettings(webhook=chat.url)
    path = tmp_path / "prod.json"
    async with running(settings, path) as cluster:
        cluster.run(20, but=("node3",))
        await delivered(cluster, chat)
    async with running(settings, path) as cluster:
        cluster.alerting.stop()
        cluster.wait(30)
        cluster.alerting.follow(cluster.monitor)
        cluster.wait(120)
        assert "resolved" not in statuses(await delivered(cluster, chat))


async def test_pending_notifications_sent_after_restart(chat: Chat, tmp_path: Path) -> None:
    path = tmp_path / "prod.json"
    async with running(AlertSettings(webhook="http://127.0.0.1:1/"), path) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(40)
        await until(lambda: bool(cluster.notifier.problems))
    async with running(AlertSettings(webhook=chat.url), path) as cluster:
        assert statuses(await delivered(cluster, chat)) == ["active", "resolved"]


async def test_moved_log_leaves_no_copy(chat: Chat, tmp_path: Path) -> None:
    old_path = tmp_path / "unsaved.json"
    new_path = tmp_path / "prod.json"
    async with running(AlertSettings(webhook=chat.url), old_path) as cluster:
        cluster.run(20, but=("node3",))
        (active,) = await delivered(cluster, chat)
        await until(old_path.exists)

        cluster.notifier.move(new_path)
        await until(new_path.exists)

    assert list(json.loads(new_path.read_text("utf-8"))) == [active["id"]]
    assert not old_path.exists()


async def test_failed_save_is_logged_once(chat: Chat, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "prod.json"
    path.mkdir()
    async with running(AlertSettings(webhook=chat.url), path) as cluster:
        cluster.run(1)
        await until(lambda: len(cluster.slept_s) >= 3)
        (problem,) = cluster.notifier.problems

        assert problem.startswith("Cannot store which alerts were sent")
        assert caplog.text.count(problem) == 1


async def test_damaged_log_is_replaced(chat: Chat, tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    path = tmp_path / "prod.json"
    path.write_text('{"a": {"kind": 7')
    async with running(AlertSettings(webhook=chat.url), path) as cluster:
        cluster.run(20, but=("node3",))
        (active,) = await delivered(cluster, chat)
    assert "is ignored" in caplog.text
    assert list(json.loads(path.read_text("utf-8"))) == [active["id"]]


@pytest.mark.parametrize("was_delivered", [False, True])
async def test_gateway_that_takes_over_sends_only_what_is_missing(chat: Chat, *, was_delivered: bool) -> None:
    async with running(AlertSettings(webhook=chat.url if was_delivered else "http://127.0.0.1:1/")) as first:
        first.run(20, but=("node3",))
        if was_delivered:
            await delivered(first, chat)
    async with running(AlertSettings(webhook=chat.url)) as second:
        second.is_sending = False
        second.notifier.merge(first.notifier.shared_log)
        second.run(10, but=("node3",))
        second.run(15)
        assert await delivered(second, chat) == []
        second.is_sending = True
        second.run(25)
        bodies = await delivered(second, chat)
    assert statuses(bodies) == ["active", "resolved"][was_delivered:]
    assert {body["id"] for body in bodies} == set(first.notifier.shared_log)


@pytest.mark.parametrize("webhook", ["", "http://127.0.0.1:1/"], ids=["not set", "unreachable"])
async def test_other_gateway_sends_undelivered_notifications(chat: Chat, webhook: str) -> None:
    async with running(AlertSettings(webhook=webhook)) as first, running(AlertSettings(webhook=chat.url)) as second:
        second.is_sending = False
        bodies = []
        for stopped_nodes, expected in ((("node3",), []), *[((), ["active"])] * 3, ((), ["active", "resolved"])):
            for item, other in ((second, first), (first, second)) * 4:
                item.run(5, but=stopped_nodes)
                other.notifier.merge(item.notifier.shared_log)
            bodies += await delivered(second, chat)
            assert statuses(bodies) == expected
    assert len({body["id"] for body in bodies}) == 1


async def test_each_gateway_reports_own_recording_failure(chat: Chat, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Monitor, "recording", RecordingStatus(problem="disk full"))
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.is_sending = False
        cluster.run(30, but=("node3",))
        (body,) = await delivered(cluster, chat)
        assert body["summary"] == f"Not recording on {socket.gethostname()}: disk full."
        assert [entry.kind for entry in cluster.notifier.shared_log.values()] == ["incident"]


async def test_no_data_alert_repeats_but_incident_does_not(chat: Chat, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(notification_log, "REPEAT_NS", 100 * NS)
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        bodies = []
        for _part in range(5):
            cluster.run(50, but=("node3",))
            bodies += await delivered(cluster, chat)
        assert len(bodies) == 1
        cluster.run(40)
        for _part in range(5):
            cluster.wait(50)
            bodies += await delivered(cluster, chat)
    bodies = [body for body in bodies if "observer_lost" in body["id"]]
    assert [body["repeat"] for body in bodies] == [0, 1, 2]
    assert len({body["id"] for body in bodies}) == 1
    assert bodies[-1]["text"].startswith("Critical (update): Test: No data from any")


async def test_quiet_hours_defer_only_relevant_alerts(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url, quiet_hours="22:00-07:00")) as cluster:
        cluster.run(20, but=("node1",))
        await delivered(cluster, chat)
        cluster.clock = NIGHT
        for stopped_nodes in ((), ("node2",), (), ("node3",)):
            cluster.run(90, but=stopped_nodes)
        assert await delivered(cluster, chat) == []
        cluster.clock = DAY
        cluster.run(1, but=("node3",))
        bodies = await delivered(cluster, chat)
    assert [(body["summary"][:5], body["status"]) for body in bodies] == [("node1", "resolved"), ("node3", "active")]


async def test_mute_passes_resolutions_and_honours_quiet_hours(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url, quiet_hours="22:00-07:00")) as cluster:
        cluster.run(20, but=("node1",))
        await delivered(cluster, chat)
        cluster.is_muted = True
        for stopped_nodes in (("node1", "node2"), (), ("node2",), (), ("node3",)):
            cluster.run(90, but=stopped_nodes)
        assert statuses(await delivered(cluster, chat)) == ["resolved"]

        cluster.is_muted = False
        cluster.clock = NIGHT
        cluster.run(1, but=("node3",))
        assert await delivered(cluster, chat) == []
        assert [is_end for _nodes, is_end in cluster.alert_updates] == [False, True]

        cluster.clock = DAY
        cluster.run(1, but=("node3",))
        assert statuses(await delivered(cluster, chat)) == ["active"]
        assert cluster.alert_updates[2:] == [("node3", False)]


async def test_mute_does_not_repeat_delivered_end(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(90)
        assert statuses(await delivered(cluster, chat)) == ["active", "resolved"]

        cluster.is_muted = True

        assert cluster.notifier.due_count(AlertChannel.WEBHOOK) == 0


async def test_alert_escalated_during_mute_is_resent(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        await delivered(cluster, chat)
        cluster.is_muted = True
        cluster.run(20, but=("node2", "node3"))
        assert await delivered(cluster, chat) == []

        cluster.is_muted = False
        cluster.run(1, but=("node2", "node3"))
        assert [body["severity"] for body in await delivered(cluster, chat)] == ["critical"]


def repair_outage_during_mute(cluster: ClusterWithMonitor) -> None:
    cluster.is_muted = True
    cluster.run(20, but=("node2", "node3"))
    cluster.run(20)
    cluster.is_muted = False
    cluster.run(5)


@pytest.mark.parametrize(("down_before", "expected"), [((), []), (("node3",), ["active", "resolved"])])
async def test_outage_resolved_just_before_unmute_is_not_sent(
    chat: Chat, down_before: tuple[str, ...], expected: list[str]
) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=down_before)
        bodies = await delivered(cluster, chat)
        repair_outage_during_mute(cluster)
        cluster.run(60)
        bodies += await delivered(cluster, chat)
    assert statuses(bodies) == expected
    assert len(cluster.notified) == len(expected)


async def test_recurrence_after_mute_sends_current_state(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        repair_outage_during_mute(cluster)
        cluster.run(20, but=("node3",))
        assert statuses(await delivered(cluster, chat)) == ["active"]
    assert cluster.notified[0].text.startswith("node3 is down")


async def test_old_alert_does_not_hide_one_ending_at_failover(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.wait(60)
        cluster.run(30)
        await delivered(cluster, chat)
        cluster.is_sending = False
        cluster.wait(60)
        cluster.run(10)
        assert cluster.alerting._alerts.cleared, "the second time, the end is held back for longer"
        cluster.is_sending = True
        cluster.run(30)
        assert statuses(await delivered(cluster, chat)) == ["active", "resolved"]


async def test_old_resolution_ignored_despite_clock_skew(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as behind, running(AlertSettings(webhook=chat.url)) as ahead:
        behind.run(20, but=("node3",))
        await delivered(behind, chat)
        ahead.settings = AlertSettings()
        ahead.run(20, but=("node3",))
        ahead.run(90)
        ahead.run(2, but=("node3",))
        ahead.notifier.merge(behind.notifier.shared_log)
        ahead.settings = behind.settings
        ahead.run(20, but=("node3",))
        assert await delivered(ahead, chat) == []


@pytest.mark.parametrize("hours", [5, -5])
async def test_clock_change_keeps_reminders_and_duration(chat: Chat, hours: int) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.wait(60)
        before = await delivered(cluster, chat)
        cluster.now_ns += hours * 3_600 * NS
        cluster.monitor.replace_projection(shifted(cluster.state, hours * 3_600 * NS), cluster.monitor.series, 0)
        cluster.see(tick(cluster.now_ns, ClockChange(hours * 3_600 * NS)))
        cluster.wait(5)
        assert await delivered(cluster, chat) == []
        cluster.run(30)
        ends = await delivered(cluster, chat)
    assert {body["id"] for body in ends} == {body["id"] for body in before} != set()
    for body in ends:
        assert 30 < (datetime.fromisoformat(body["until"]) - datetime.fromisoformat(body["since"])).total_seconds() < 99


async def test_no_new_alert_if_peer_sent_resolution_first(chat: Chat) -> None:
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        cluster.run(5)
        await delivered(cluster, chat)
        ((key, entry),) = cluster.notifier.shared_log.items()
        cluster.notifier.merge({key: notification_log.with_resolution(entry, "node3 was down.", cluster.now_ns)})
        cluster.run(30)
        assert statuses(await delivered(cluster, chat)) == ["resolved"]


async def test_failure_lasts_until_some_gateway_has_delivered(chat: Chat) -> None:
    chat.rejected = ""
    async with running(AlertSettings(webhook=chat.url)) as cluster:
        cluster.run(20, but=("node3",))
        await until(lambda: bool(cluster.notifier.problems))
        cluster.is_sending = False
        cluster.run(1, but=("node3",))
        await until(lambda: not cluster.notifier._wake[AlertChannel.WEBHOOK].is_set())
        assert cluster.notifier.problems
        ((key, entry),) = cluster.notifier.shared_log.items()
        cluster.notifier.merge({key: notification_log.with_delivery(entry, AlertChannel.WEBHOOK, entry.active)})
        assert not cluster.notifier.problems
