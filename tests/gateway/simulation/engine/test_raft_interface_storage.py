"""A server's persistent Raft storage: log, configurations and snapshots."""

from helios_gateway.simulation.engine.raft_interface import (
    Configuration,
    LogEntry,
    Put,
    RaftSnapshot,
    StateMachine,
    Storage,
)

THREE = Configuration(("node1", "node2", "node3"))
FOUR = Configuration(("node1", "node2", "node3", "node4"))
TWO = Configuration(("node1", "node2"))


def ten_entries() -> Storage:
    """Return ten entries, two per term. Entry 3 changes three voters to four, entry 7 to two."""
    storage = Storage(THREE)
    for index in range(1, 11):
        command = {3: FOUR, 7: TWO}.get(index) or Put(index, index, 10)
        storage.append(LogEntry((index + 1) // 2, command))
    return storage


def snapshot(index: int, term: int, configuration: Configuration = FOUR) -> RaftSnapshot:
    return RaftSnapshot(index, term, configuration, {}, 0)


def configuration_indices(storage: Storage) -> list[int]:
    return [at for at, _configuration in storage.configurations]


def test_appending_tracks_the_last_entry_and_the_configurations() -> None:
    storage = ten_entries()
    assert storage.log.last_index == 10
    assert storage.log.last_term == 5
    assert configuration_indices(storage) == [0, 3, 7]
    assert [storage.configuration_at(index) for index in (2, 3, 6, 7, 10)] == [THREE, FOUR, FOUR, TWO, TWO]


def test_truncating_the_log_removes_its_configurations() -> None:
    storage = ten_entries()
    storage.truncate(7)
    assert storage.log.last_index == 6
    assert storage.log.last_term == 3
    assert configuration_indices(storage) == [0, 3]
    storage.truncate(1)
    assert storage.log.last_index == 0
    assert storage.log.last_term == 0
    assert configuration_indices(storage) == [0]


def test_log_compaction_leaves_trailing_entries() -> None:
    storage = ten_entries()
    storage.save_snapshot(snapshot(7, 4, TWO), trailing_entries=2)
    assert storage.log.base_index == 5
    assert storage.log.base_term == 3
    assert len(storage.log.entries) == 5
    assert storage.log.entries[0].command == Put(6, 6, 10)
    assert configuration_indices(storage) == [7]
    storage.save_snapshot(snapshot(7, 4, TWO), trailing_entries=7)
    assert storage.log.base_index == 5


def test_configuration_after_a_snapshot_is_kept() -> None:
    storage = ten_entries()
    storage.save_snapshot(snapshot(6, 3), trailing_entries=0)
    assert configuration_indices(storage) == [3, 7]


def test_snapshot_keeps_later_entries_of_matching_log() -> None:
    for index, left, configurations in ((4, 6, [4, 7]), (7, 3, [7]), (10, 0, [10])):
        storage = ten_entries()
        storage.install_snapshot(snapshot(index, (index + 1) // 2))
        assert storage.log.base_index == index
        assert len(storage.log.entries) == left
        assert storage.log.last_index == 10
        assert configuration_indices(storage) == configurations


def test_installed_snapshot_replaces_a_log_that_does_not_match() -> None:
    for index, term in ((4, 9), (11, 5)):
        storage = ten_entries()
        storage.install_snapshot(snapshot(index, term))
        log = storage.log
        assert log.base_index == index
        assert log.base_term == term
        assert log.last_index == index
        assert log.last_term == term
        assert log.entries == []
        assert storage.configurations == [(index, FOUR)]


def test_state_machine_size_counts_latest_values() -> None:
    machine = StateMachine(snapshot(0, 0))
    machine.apply(
        [LogEntry(1, Put(1, 7, 100)), LogEntry(1, None), LogEntry(1, Put(2, 8, 50)), LogEntry(1, Put(3, 7, 30))]
    )
    assert machine.size_bytes == 80
    assert machine.values == {7: Put(3, 7, 30), 8: Put(2, 8, 50)}
