"""Injected faults become notes."""

import pytest

from helios_desktop.core.config.cluster_config import DemoError
from helios_desktop.core.export.event_source import source_of
from helios_desktop.core.timeline.row import Query
from helios_desktop.demo.injection import inject
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import FakeCluster


async def test_note_is_exported_without_a_journal_and_leaves_the_state_unchanged() -> None:
    fake = FakeCluster()
    fake.go_live()
    state = fake.monitor.state

    await inject(FakeDemo(), fake.monitor, [{"fault": "partition", "nodes": ["node3"]}])

    with source_of(fake.monitor).open(Query()) as reader:
        assert [row.text for row, _event in reader.rows() if row.note] == ["Injected: node3 partitioned"]
    assert fake.monitor.state is state


async def test_failed_command_is_not_noted() -> None:
    monitor = FakeCluster().monitor

    with pytest.raises(DemoError):
        await inject(FakeDemo(), monitor, [{"fault": "stop", "node": "node9"}, {"fault": "stop", "node": "node2"}])

    assert [note.text for note in monitor.notes] == ["Injected: node2 stopped"]


async def test_healing_notes_only_the_faults_in_effect() -> None:
    monitor = FakeCluster().monitor
    demo = FakeDemo()
    await inject(demo, monitor, [{"fault": "heal"}, {"fault": "speed", "factor": 5}])
    await demo.fault({"fault": "freeze", "node": "node1"})
    await demo.fault({"fault": "lose", "loss": 0.5})

    await inject(demo, monitor, [{"fault": "heal"}, {"fault": "thaw", "node": "node1"}])

    assert [note.text for note in monitor.notes] == ["No longer injected: node1 frozen; packet loss on all nodes"]
