"""Every transition from every kind of `Shown`, without a window."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import cast, get_args
from unittest.mock import Mock

import pytest

from helios_desktop.core.model.incident import Incident
from helios_desktop.core.monitor.fleet import OpenCluster
from helios_desktop.core.recordings.replay import Replay
from helios_desktop.qt import shown
from helios_desktop.qt.shown import File, Live, OnAllClusters, OnStartPage, Past, Paused, Shown, ShownIncident
from tests.support.fakes import FakeCluster


def live_cluster(name: str) -> Live:
    cluster = OpenCluster(FakeCluster(name=name).monitor.config)
    cluster.monitor = Mock(
        name=name, recording_path=Path(f"{name}.journal"), state=f"state of {name}", now_ns=lambda: 7
    )
    return Live(cluster, cluster.monitor)


def replay(path: str) -> Replay:
    return cast("Replay", Mock(name=path, recording_path=Path(path)))


A, B = live_cluster("a"), live_cluster("b")
JOURNAL, RECORDING, PATH = replay("a.journal"), replay("x.helios"), Path("x.helios")
LASTING, OVER = (ShownIncident(cast("Incident", Mock()), is_past) for is_past in (False, True))
assert A.monitor is not None
PAUSED, PAST, FILE = Paused(A, A.monitor.state, 7), Past(A, JOURNAL), File(A, RECORDING, PATH)

# A name ends with "!" if an incident that lasts is open, and with "?" for one that is over. "x/y" is x in front of y.
VALUES: dict[str, Shown] = {
    "start": OnStartPage(),
    "a": A,
    "a!": replace(A, incident=LASTING),
    "b": B,
    "paused": PAUSED,
    "paused!": replace(PAUSED, incident=LASTING),
    "paused?": replace(PAUSED, incident=OVER),
    "past": PAST,
    "past?": replace(PAST, incident=OVER),
    "file": replace(FILE, live=None),
    "file?": replace(FILE, live=None, incident=OVER),
    "file/a": FILE,
    "file?/a": replace(FILE, incident=OVER),
    "file/b": replace(FILE, live=B),
    "file?/b": replace(FILE, live=B, incident=OVER),
    "start/a": OnStartPage(A),
    "start/b": OnStartPage(B),
    "all": OnAllClusters(),
    "all/a": OnAllClusters(A),
    "all/b": OnAllClusters(B),
    "all/past": OnAllClusters(PAST),
}
TRANSITIONS: dict[str, Callable[[Shown], Shown]] = {
    "close": shown.closed,
    "escape": shown.escaped,
    "present": shown.present,
    "pause": shown.paused,
    "show_a": lambda before: shown.with_cluster(before, A.cluster),
    "show_b": lambda before: shown.with_cluster(before, B.cluster),
    "file": lambda before: shown.with_file(before, RECORDING, PATH),
    "journal": lambda before: shown.with_journal(before, JOURNAL),
    "lasting": lambda before: shown.with_incident(before, LASTING),
    "over": lambda before: shown.with_incident(before, OVER),
    "leave": lambda before: shown.with_incident(before, None),
    "both_open": lambda before: shown.with_open_clusters(before, [A.cluster, B.cluster]),
    "b_open": lambda before: shown.with_open_clusters(before, [B.cluster]),
    "none_open": lambda before: shown.with_open_clusters(before, []),
}
# "=" is no change. "-" is never asked for: a file has neither a journal nor an incident that lasts.
TABLE = """
from     close  escape present pause   show_a  show_b file   journal lasting over    leave  both_open b_open  none_open
start    =      =      =       =       a       b      file   =       =       =       =      a         b       =
a        =      =      =       paused  =       b      file/a past    a!      paused? =      =         b       start
a!       a      a      =       paused! =       b      file/a past    =       paused? a      =         b       start
paused   a      a      a       =       =       b      file/a past    a!      paused? =      =         b       start
paused!  a!     a!     a!      =       =       b      file/a past    a!      paused? paused =         b       start
paused?  a      a      a       =       =       b      file/a past?   a!      =       paused =         b       start
past     a      a      a       =       a       b      file/a =       a!      past?   =      =         b       start
past?    a      a      a       =       a       b      file/a past    a!      =       past   =         b       start
file     start  =      start   =       a       b      =      -       -       file?   =      file/a    file/b  =
file/a   a      =      a       =       a       b      =      -       -       file?/a =      =         file/b  file
file?/a  a      file/a a       =       a       b      file/a -       -       =       file/a =         file?/b file?
start/a  a      a      a       =       a       b      file/a past    a!      paused? =      =         start/b start
all      start  start  start   =       a       b      file   =       =       =       =      all/a     all/b   =
all/a    a      a      a       =       a       b      file/a past    a!      paused? =      =         all/b   all
all/past past   past   a       =       a       b      file/a past    a!      past?   =      =         all/b   all
"""
HEAD, *ROWS = (line.split() for line in TABLE.strip().splitlines())
CELLS = [(row[0], name, after) for row in ROWS for name, after in zip(HEAD[1:], row[1:], strict=True) if after != "-"]


@pytest.mark.parametrize(("before", "transition", "after"), CELLS)
def test_transition(before: str, transition: str, after: str) -> None:
    assert TRANSITIONS[transition](VALUES[before]) == VALUES[before if after == "=" else after]


def test_table_has_every_kind_of_value_and_every_transition() -> None:
    assert {type(VALUES[row[0]]) for row in ROWS} == set(get_args(Shown))
    assert HEAD[1:] == list(TRANSITIONS)


def test_journal_of_the_live_cluster_is_its_past_also_if_it_is_opened_as_a_file() -> None:
    assert shown.with_file(A, JOURNAL, JOURNAL.recording_path) == PAST
