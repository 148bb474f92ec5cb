"""Detect a database that is nearly full or filling up (see `filling_up`) because its history is not compacted.

Fires if the revision increases while the key count and the last compacted revision stay the same.
"""

from dataclasses import replace
from functools import partial

from helios_desktop.core.diagnosis.rules.rule import Graph
from helios_desktop.core.model.member_report import MemberReport
from helios_desktop.etcd.rules.storage import key_flood
from helios_desktop.etcd.rules.storage.space import (
    CHECK_SIZES,
    COMPACT_REGULARLY,
    HISTORY,
    REMEDIES,
    find_space_shortage,
)


def _history(report: MemberReport) -> int | None:
    revision = None if report.status is None else report.status.value.revision
    compacted = report.measurements[-1].compact_revision
    return None if revision is None or compacted is None else max(0, revision - compacted)


RULE = replace(
    key_flood.RULE,
    name="no_compaction",
    condition=partial(find_space_shortage, rule="no_compaction"),
    label="Not compacted",
    active="history that is not compacted is {probably}filling the database",
    resolved="history that was not compacted was {probably}filling the database{duration} ({detail})",
    why="the old versions of all keys take space until the history is compacted",
    advice=REMEDIES[HISTORY],
    review=(CHECK_SIZES, COMPACT_REGULARLY),
    graphs=(
        Graph(
            key="history",
            title="History",
            grows=True,
            unit="",
            explanation="How many revisions each member has kept since its last compaction.",
            value=_history,
        ),
        "quota",
    ),
)
