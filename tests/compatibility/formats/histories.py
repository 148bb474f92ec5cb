"""Write the contents of the journal folder: journals, notification logs, mutes and discovered members."""

import hashlib
import json
from pathlib import Path
from typing import Any, Final

from helios_desktop import api
from helios_desktop.core.alerts.mutes import Mutes
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.files import opened
from helios_desktop.core.journal.notes import new_note
from helios_desktop.core.journal.paths import journal_folder
from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.monitor.journal_lookup import key_of
from helios_desktop.core.monitor.journaling import journal_of
from helios_desktop.core.monitor.known_members import KnownMembers
from helios_desktop.core.recordings.seek import position_at
from helios_protocol.timestamps import NS
from helios_system.tasks import in_background
from tests.compatibility.formats.clusters import BY_ADDRESS, ETCD, SAVED
from tests.compatibility.formats.configuration import SETTINGS
from tests.compatibility.formats.scripted_run import NODES, scripted_run
from tests.support.etcd.fake_cluster import FakeEtcdCluster
from tests.support.fakes import START_S
from tests.support.waiting import until

HOUR_S: Final = 3_600
FIRST_RUN_S: Final = START_S
NEXT_RUN_S: Final = FIRST_RUN_S + 3 * HOUR_S
"""A time after the last run. The mutes are still in effect."""


async def write_histories(home: Path, *configs: ClusterConfig) -> None:
    """Record three runs of each cluster, and write what the journals contain to `histories.json`."""
    facts = {}
    for config in configs:
        await _record(config)
        facts[config.name] = journal_facts(journal_of(config, journal_folder()))
    (home / "histories.json").write_text(json.dumps(facts) + "\n", "utf-8")


async def _record(config: ClusterConfig) -> None:
    """Record a fault that ends, an election, and a fault whose alert is still open."""
    async with scripted_run(config, SETTINGS.alerts, FIRST_RUN_S) as run:
        run.start(*NODES)
        await run.wait(20)
        stopped_ns = run.now_ns
        run.stop("node3")
        stop_event = run.monitor.log.end - 1
        await run.wait(40)
        run.start("node3")
        await run.wait(70)

        now_ns = run.now_ns
        run.monitor.put_note(new_note("Kernel update in Zürich\nTicket OPS-17", now_ns, stopped_ns, event=stop_event))
        run.monitor.put_note(new_note("Maintenance window", now_ns + NS, stopped_ns - 10 * NS, until_ns=now_ns))

    async with scripted_run(config, SETTINGS.alerts, FIRST_RUN_S + HOUR_S) as run:
        run.start(*NODES)
        await run.wait(20)
        run.term = 43
        run.leader = "node2"
        await run.wait(20)

    async with scripted_run(config, SETTINGS.alerts, FIRST_RUN_S + 2 * HOUR_S) as run:
        run.term = 43
        run.leader = "node2"
        run.start(*NODES)
        await run.wait(20)
        run.stop("node3")
        await run.wait(40)


def journal_facts(path: Path) -> dict[str, Any]:
    """Return a journal's contents as JSON values, without the wording of rows. The keys must not change."""
    incidents = api.read_recording(path).incidents
    with opened(path) as reader:
        events = (stored_event.event() for stored_event in reader.notable_events("1"))
        return {
            "runs": [[run.started_ns, run.ended_ns] for run in reader.runs()],
            "observations": observations_digest(reader),
            "events": [[event.type, event.node, event.at_ns] for event in events],
            "incidents": [[*incident.key, incident.since_ns, incident.until_ns] for incident in incidents],
            "notes": [[note.text, note.at_ns, note.until_ns, note.event, note.written_ns] for note in reader.notes()],
            "samples": [_sample_sums(reader, reader.last_chunk_of(run).last_seq) for run in reader.runs()],
        }


def observations_digest(reader: JournalReader) -> str:
    """Return a hash of the origin, time and text of all observations."""
    fields = [[item.observer, item.received_ns, item.text] for _seq, item in reader.observations()]
    return hashlib.sha256(json.dumps(fields).encode()).hexdigest()


def _sample_sums(reader: JournalReader, seq: int) -> dict[str, float]:
    sums: dict[str, float] = {}
    for key, series in position_at(reader, seq).projection.series.items():
        sums[key.kind] = round(sums.get(key.kind, 0) + float(series.values.sum()), 3)
    return sums


def mutes_at(now_s: int) -> Mutes:
    """Return the user's mutes, with the clock stopped at a Unix time."""
    return Mutes(journal_folder(), lambda: now_s * NS, lambda: 0)


def write_mutes() -> None:
    mutes = mutes_at(FIRST_RUN_S)
    mutes.mute(key_of(SAVED), 4 * HOUR_S * NS)
    mutes.mute(key_of(BY_ADDRESS), 48 * HOUR_S * NS)


async def write_members() -> None:
    members = KnownMembers(ETCD, journal_folder())
    members.update(FakeEtcdCluster().state)
    async with in_background(members.keep_saved(), "members"):
        await until(lambda: KnownMembers(ETCD, journal_folder()).addresses())
