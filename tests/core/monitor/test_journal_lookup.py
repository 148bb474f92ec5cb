"""Journal selection for a cluster, changes between runs, and retention of closed journals."""

import asyncio
import os
import random
import re
import shutil
import sqlite3
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from datetime import UTC
from pathlib import Path

import pytest

from helios_desktop.cli.exit_codes import CommandError
from helios_desktop.cli.history import history_of
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.journal.appender import JournalAppender, add_note
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.paths import is_set_aside, journal_folder
from helios_desktop.core.model.observation import (
    Kind,
    tick,
)
from helios_desktop.core.monitor.journal_lookup import apply_retention, choose_journal, list_journals, parse_key
from helios_desktop.core.monitor.journaling import describe_run, journal_of, watch
from helios_desktop.core.monitor.monitor import Monitor
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.system.files import WriterLock
from helios_desktop.core.timeline.timeline import read_timeline
from helios_protocol.subscription import PING_FRAME
from helios_protocol.timestamps import NS, format_timestamp
from helios_system.tasks import in_background
from tests.support.command_line import run
from tests.support.long_history import NODES, record_days, zero_page
from tests.support.reducer_driver import ReducerDriver
from tests.support.spec_server import spec_server
from tests.support.systems import CONFIG_HOME, DATA_HOME
from tests.support.timelines import rows_of
from tests.support.waiting import until

NOW_S = 1_800_000_000
DAY_S = 86_400


async def record(path: Path, addresses: str = "localhost:1", end_s: int = NOW_S, length_s: int = 20) -> Path:
    await record_days(path, end_s, length_s, lambda second: "errors" if second == 9 else "calm", addresses)
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    ("addresses", "saved_id", "expected"),
    [
        ("127.0.0.1:1", "", "unnamed"),
        ("ws://[0::1]:1", "", "unnamed"),
        ("c:3,https://B.example.:2", "", "unnamed"),
        ("localhost:1", "just-named", "unnamed"),
        ("earlier:1", "", "unnamed_2"),
        ("localhost:2", "", "unnamed_2"),
        ("127.0.0.2:1", "", "unnamed_2"),
        ("localhost:1/east", "", "unnamed_2"),
        ("prod:1", "", "profile-prod"),
        ("localhost:1", "prod", "profile-prod"),
        ("prod:1", "prod-after-deleting", "unnamed_2"),
    ],
)
async def test_history_is_found(tmp_path: Path, addresses: str, saved_id: str, expected: str) -> None:
    default = await record(tmp_path / "unnamed.journal", "localhost:1,b.example:2")
    places = parse_key(["earlier:1,localhost:1,b.example:2"]).places
    describe(default, places="\n".join(places))  # as 0.5.0 collected them
    await record(tmp_path / "profile-prod.journal", "prod:1", NOW_S - DAY_S)
    for name in ("demo-1", "a-damaged-20261229T101010"):
        shutil.copy(default, tmp_path / f"{name}.journal")
    assert choose_journal(parse_key([addresses], saved_id), default).path.stem == expected


def describe(path: Path, **metadata: str) -> None:
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.executemany("INSERT OR REPLACE INTO meta VALUES (?, ?)", metadata.items())


@pytest.mark.slow
async def test_closed_journals_expire_once_date_is_confirmed(tmp_path: Path) -> None:
    old_s = NOW_S - 10 * DAY_S
    aside = "old-damaged-20261229T101010"
    for name in ("old", "noted", "open", "mixed", aside):
        await record(tmp_path / f"{name}.journal", end_s=old_s)
    add_note(tmp_path / "noted.journal", new_note("keep this", old_s * NS, old_s * NS))

    def ages_in_days() -> dict[str, int]:
        apply_retention(tmp_path, NOW_S * NS, 7 * DAY_S)
        return {history.path.stem: (NOW_S - history.first_ns // NS) // DAY_S for history in list_journals(tmp_path)}

    assert ages_in_days() == {"old": 10, "noted": 10, "open": 10, "mixed": 10, aside: 10}  # the clock may be wrong
    await record(tmp_path / "mixed.journal", length_s=3_700)
    lock = WriterLock(tmp_path / "open.journal")
    assert lock.acquire()
    assert ages_in_days() == {"noted": 10, "open": 10, "mixed": 0, aside: 10}
    lock.release()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "address"),
    [
        ("prod", "localhost:1"),
        ("prod", "ssh://cp1"),
        pytest.param("http://127.0.0.1:1", "localhost:1", marks=pytest.mark.slow),
    ],
)
async def test_commands_read_the_history_of_a_cluster_that_is_down(
    name: str, address: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    for variable in (CONFIG_HOME, DATA_HOME):
        monkeypatch.setenv(variable, str(tmp_path))
    SavedClusters().save(SavedCluster(id="p", name="prod", addresses=(address,), username="admin"))
    export = ["export", name, "--since", "12h", "--out", "night.csv"]
    with pytest.raises(CommandError, match=f"There is no history of {name}"):
        await run(export, {})
    for hours_ago in (13, 11):
        await record(journal_folder() / "profile-p.journal", end_s=int(time.time()) - hours_ago * 3_600)
    report = ["report", name, "--out", "r.html"]
    assert await run(export, {}) == 0
    for command in (report, ["incidents", name], ["incidents", name, "--since", "12h"], ["info", name]):
        assert await run(command, {}) == 0
        assert f"reading the history of {name}" in capsys.readouterr().err
    assert (tmp_path / "night.csv").read_text("utf-8").count("reported an error") == 1


@pytest.mark.slow
async def test_sleep_or_server_mismatch_leaves_date_unconfirmed(tmp_path: Path) -> None:
    old = await record(tmp_path / "old.journal", end_s=NOW_S - 365 * DAY_S)
    started_ns = (NOW_S - 2 * 3_600) * NS
    config = ClusterConfig("laptop", parse_addresses("localhost:2"), Credentials())
    appender = JournalAppender(tmp_path / "slept.journal", describe_run(config, started_ns))
    await appender.open()
    monitor = Monitor(config, now_ns=lambda: started_ns, rng=random.Random(1), appender=appender)
    monitor.apply(tick(started_ns), tick(started_ns + NS), tick(NOW_S * NS))
    await monitor.close_recording()
    apply_retention(tmp_path, NOW_S * NS, 7 * DAY_S)
    assert old.exists()

    await record(tmp_path / "etcd.journal", length_s=3_700)
    for differs in ("yes", ""):
        describe(appender.path, clock_differs=differs)
        apply_retention(tmp_path, NOW_S * NS, 7 * DAY_S)
        assert old.exists() is bool(differs)


@pytest.mark.slow
@pytest.mark.parametrize("was_replaced", [False, True])
@pytest.mark.parametrize("table", ["chunk", "meta"])
async def test_damaged_history_is_reported_without_fallback(
    table: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    *,
    was_replaced: bool,
) -> None:
    for variable in (CONFIG_HOME, DATA_HOME):
        monkeypatch.setenv(variable, str(tmp_path))
    SavedClusters().save(SavedCluster(id="p", name="prod", addresses=("localhost:1",), username="admin"))
    await record(journal_folder() / "same-address.journal")
    zero_page(damaged_path := await record(journal_folder() / "profile-p.journal"), table)
    if was_replaced:
        await record(damaged_path)
        assert await run(["info", "prod"], {}) == 0
        assert re.search(r"skipped: .*profile-p-damaged-\w+.journal is damaged", capsys.readouterr().err)
    else:
        with pytest.raises(CommandError, match=r"history of prod cannot be read\. \S+profile-p.journal is damaged"):
            await run(["info", "prod"], {})


@pytest.mark.slow
@pytest.mark.parametrize("table", ["chunk", "event", "event_type", "checkpoint", "event_text_data", "run"])
async def test_recording_after_damage_uses_new_journal(table: str, tmp_path: Path) -> None:
    await record_days(path := tmp_path / "a.journal", NOW_S - DAY_S, 600, lambda _second: "errors")
    zero_page(path, table)
    await record(path)
    with opened(path) as reader:
        rows = rows_of(read_timeline(reader))
    assert [row.type for row in rows] == ["start", "error"]
    assert [is_set_aside(history.path) for history in list_journals(tmp_path)].count(True) == 1


@pytest.mark.slow
async def test_journal_that_could_never_be_exported_is_not_continued(tmp_path: Path) -> None:
    path = await record(tmp_path / "a.journal", end_s=NOW_S - DAY_S)
    with closing(sqlite3.connect(path)) as connection, connection:
        connection.execute("UPDATE run SET ended_ns = 'never'")  # SQLite's own check accepts this
    with opened(await record(path)) as reader:
        assert [row.type for row in rows_of(read_timeline(reader))] == ["start", "error"]


@pytest.mark.slow
async def test_added_address_and_date_mismatch_are_stored(tmp_path: Path) -> None:
    monitors: list[Monitor] = []
    async with spec_server() as server, asyncio.TaskGroup() as tasks:
        server.has_login = False
        config = ClusterConfig("prod", parse_addresses(server.url), Credentials())
        watching = tasks.create_task(
            watch(config, tmp_path, lambda: time.time_ns() + 9 * DAY_S * NS, monitors.append, pytest.fail)
        )
        await until(lambda: monitors and monitors[0].state.members)
        assert monitors[0].reconfigure(
            ClusterConfig("prod", parse_addresses(f"{server.url},localhost:1"), Credentials())
        )
        await until(lambda: parse_key(["localhost:1"]).places < list_journals(tmp_path)[0].key.places)
        await until(lambda: list_journals(tmp_path)[0].about.get("clock_differs"))
        watching.cancel()


@pytest.fixture
def journals(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The journal folder of a user who has saved localhost:1 as "prod"."""
    for variable in (CONFIG_HOME, DATA_HOME):
        monkeypatch.setenv(variable, str(tmp_path))
    SavedClusters().save(SavedCluster(id="p", name="prod", addresses=("localhost:1",), username="admin"))
    return journal_folder()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "intact", "damaged_name", "later_s", "is_read"),
    [
        ("localhost:1", "a", "b", 60, False),
        ("localhost:1", "a", "b", -60, True),
        ("localhost:1", "a", "b-damaged-20261229T101010", 60, True),
        ("prod", "a", "b", 60, False),
        ("prod", "profile-p", "b", 60, True),
    ],
)
async def test_unidentified_journal_fails_only_if_maybe_latest(
    journals: Path,
    capsys: pytest.CaptureFixture[str],
    *,
    name: str,
    intact: str,
    damaged_name: str,
    later_s: int,
    is_read: bool,
) -> None:
    path = await record(journals / f"{intact}.journal")
    zero_page(other := shutil.copyfile(path, journals / f"{damaged_name}.journal"), "meta")
    os.utime(other, (NOW_S + later_s, NOW_S + later_s))
    if is_read:
        history = history_of(name)
        assert history.path == path
        assert history.warnings[0].startswith(f"skipped: {other} is damaged")
    else:
        with pytest.raises(CommandError, match=re.escape(f"This may be the history of {name}: {other} is damaged")):
            history_of(name)


@pytest.mark.slow
async def test_command_mentions_only_relevant_older_history(journals: Path, capsys: pytest.CaptureFixture[str]) -> None:
    zero_page(other := await record(journals / "other.journal", "localhost:2"), "chunk")
    os.utime(other, (NOW_S + 60, NOW_S + 60))
    open_journal(empty := journals / "empty.journal").close()
    describe(empty, sources="localhost:1")
    assert history_of("localhost:1") == (None, "", [])
    older = await record(journals / "a.journal", end_s=NOW_S - DAY_S)
    latest = await record(journals / "b.journal")
    history = history_of("localhost:1", UTC)
    assert history.path == latest
    history.report()
    reading, skipped_line = capsys.readouterr().err.splitlines()
    assert "reading the history of localhost:1, recorded until 2027-01-15" in reading
    assert "skipped: a real history, recorded until 2027-01-14" in skipped_line
    assert skipped_line.endswith(str(older))


@pytest.mark.slow
async def test_new_history_skips_damaged_and_unknown_files(tmp_path: Path) -> None:
    zero_page(default := await record(tmp_path / "a.journal", "other:1"), "chunk")
    open_journal(tmp_path / "a_2.journal").close()
    assert choose_journal(parse_key(["localhost:1"]), default).path.stem == "a_3"


@asynccontextmanager
async def recording(config: ClusterConfig, folder: Path) -> AsyncIterator[Monitor]:
    monitors: list[Monitor] = []
    async with in_background(watch(config, folder, time.time_ns, monitors.append, pytest.fail), "watch"):
        await until(lambda: monitors)
        yield monitors[0]


@pytest.mark.slow
@pytest.mark.parametrize(("saved_id", "name"), [("", "prod"), ("p", "other name")])
async def test_history_is_renamed_only_with_saved_cluster(tmp_path: Path, saved_id: str, name: str) -> None:
    addresses = parse_addresses("localhost:1")
    async with recording(ClusterConfig("prod", addresses, Credentials(), saved_id="p"), tmp_path):
        pass
    async with recording(ClusterConfig("other name", addresses, Credentials(), saved_id=saved_id), tmp_path):
        pass
    (history,) = list_journals(tmp_path)
    assert history.about["cluster"] == name
    assert history.key.owner == parse_key([], "p").owner


@pytest.mark.slow
async def test_recorder_does_not_continue_gui_history(tmp_path: Path) -> None:
    await record(tmp_path / "window.journal")
    config = ClusterConfig("prod", parse_addresses("localhost:1"), Credentials(), saved_id="p", is_unattended=True)
    async with recording(config, tmp_path) as monitor:
        assert monitor.recording_path == journal_of(config, tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize(("ahead_days", "differs"), [((9, 9), "yes"), ((9, 0), "")])
async def test_date_is_suspect_only_if_no_server_agrees(
    tmp_path: Path, ahead_days: tuple[int, int], differs: str
) -> None:
    async with recording(ClusterConfig("prod", parse_addresses("localhost:1"), Credentials()), tmp_path) as monitor:
        driver = ReducerDriver()
        driver.now_ns = monitor.now_ns()
        for node, days in zip(NODES, ahead_days, strict=False):
            driver.live(node)
            driver.status(node)
            driver.text(node, PING_FRAME, Kind.SENT)
            driver.frame(node, "pong", None, timestamp=format_timestamp(driver.now_ns + days * DAY_S * NS))
        monitor.apply(*driver.observations, tick(driver.now_ns))
    assert list_journals(tmp_path)[0].about["clock_differs"] == differs


@pytest.mark.slow
async def test_damaged_history_by_address_is_replaced_in_place(tmp_path: Path) -> None:
    describe(path := await record(tmp_path / "profile-p.journal"), cluster="prod")
    zero_page(path, "chunk")
    async with recording(ClusterConfig("localhost:1", parse_addresses("localhost:1"), Credentials()), tmp_path):
        pass
    assert [history.about["cluster"] for history in list_journals(tmp_path)] == ["prod", "prod"]
