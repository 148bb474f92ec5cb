"""Why a process has failed. Unless noted, etcd 3.5.16 has logged these errors after such a damage."""

import pytest

from helios_desktop.etcd.logs.findings.starts import last_failure
from tests.support.etcd.log_lines import fatal, logged, member, ready, start

Line = tuple[float, str]
REMOVED = logged(2, "server error", {"error": "the member has been permanently removed from the cluster"})
FULL = fatal(2, "write /var/lib/etcd/member/snap/db: no space left on device", "failed to commit tx")
WAITING = logged(8, "failed to publish local member to cluster through raft")


def cause_of(*lines: Line) -> str:
    failure, _process = last_failure(member(*lines).lines)
    return "" if failure is None else "probably " * failure.is_probable + failure.cause


def probed(peer: str, error: str) -> Line:
    return logged(5, "prober detected unhealthy status", {"remote-peer-id": peer, "error": error})


@pytest.mark.parametrize(
    ("line", "cause"),
    [
        (fatal(2, "walpb: crc mismatch"), "damaged_wal"),
        ((2, "panic: cannot use none as id"), "damaged_wal"),
        (fatal(2, "invalid database", "failed to open database"), "damaged_database"),
        (
            fatal(2, "snap: snapshot file doesn't exist", "failed to recover v3 backend from snapshot"),
            "damaged_database",
        ),
        ((2, "panic: assertion failed: Page expected to be: 5, but self identifies as 0"), "damaged_database"),
        ((2, "unexpected fault address 0x7f51ac004000"), "probably damaged_database"),
        (fatal(2, "member 9dbf65b8a3d85724 has already been bootstrapped"), "emptied_folder"),
        (fatal(2, "", "tocommit(17) is out of range [lastIndex(0)]. Was the raft log corrupted"), "emptied_folder"),
        (FULL, "full_disk"),
        (REMOVED, "removed_member"),
        # From the source code of etcd 3.6.
        (
            fatal(2, "walpb: crc mismatch: expected: 1 computed: 2", "failed to read WAL, cannot be repaired"),
            "damaged_wal",
        ),
        (fatal(2, "database file (/var/lib/etcd/member/snap/db) of the backend is missing"), "damaged_database"),
        # These must not lead to the advice to replace the member.
        (fatal(2, "open /var/lib/etcd/member/snap/db: permission denied", "failed to open database"), "does_not_start"),
        (fatal(2, "fileutil: file already locked", "failed to open WAL"), "does_not_start"),
        (fatal(2, "no space left on device", "failed to open database"), "full_disk"),
        (fatal(2, "something new"), "does_not_start"),
    ],
)
def test_fatal_error_at_a_start_has_its_reason(line: Line, cause: str) -> None:
    assert cause_of(start(0), line) == cause


def test_error_before_the_first_line_of_a_start_belongs_to_a_new_process() -> None:
    assert (
        cause_of(start(0), ready(1), fatal(9, "listen tcp 10.0.0.1:2379: bind: address already in use"))
        == "does_not_start"
    )


@pytest.mark.parametrize(("line", "cause"), [(REMOVED, ""), ((2, "panic: runtime error"), ""), (FULL, "full_disk")])
def test_end_of_a_member_that_has_joined_counts_only_if_it_will_happen_again(line: Line, cause: str) -> None:
    assert cause_of(start(0), ready(1), line) == cause


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        ("remote error: tls: expired certificate", "rejected_certificate"),
        ("x509: certificate signed by unknown authority", "rejected_certificate"),
        ("cluster ID mismatch", "wrong_cluster_id"),
    ],
)
def test_member_that_its_peers_reject_is_blamed_only_if_it_has_not_joined(error: str, cause: str) -> None:
    first = probed("b2", error)
    other = probed("c3", error)
    assert cause_of(start(0), first, other, WAITING) == cause
    assert cause_of(start(0), first, WAITING) == f"probably {cause}"
    assert cause_of(start(0), first, WAITING, ready(9)) == ""


def test_member_that_waits_for_a_quorum_has_not_failed() -> None:
    assert cause_of(start(0), probed("b2", "connect: connection refused"), WAITING) == ""
