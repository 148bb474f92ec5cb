"""Decides which cluster this is, and finds its history. Journals, open clusters and commands use the same rule.

The WebSocket guide has no cluster id. Before a connection, `ClusterKey` decides; afterwards, the names of the members
do. A journal says in its table `meta` whose history it is, so no file is ever renamed.
"""

import logging
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import chain, count
from pathlib import Path
from typing import Final, NamedTuple

from helios_desktop.core.cluster.continuation import last_seen_in
from helios_desktop.core.cluster.state import LastSeen
from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.journal.age import RunPart, estimate_now
from helios_desktop.core.journal.errors import FAILURES, reason_of
from helios_desktop.core.journal.files import RecordingError, opened
from helios_desktop.core.journal.manifest import OWNER, PLACES
from helios_desktop.core.journal.paths import DEMO, SUFFIX, is_set_aside, journal_path
from helios_desktop.core.journal.retention import delete_before
from helios_desktop.core.model.timestamps import NS
from helios_desktop.core.recordings.state_at import run_ends
from helios_desktop.core.sources.address_parser import parse_addresses
from helios_desktop.core.sources.net.address import AddressError

_SAVED: Final = "profile-"
_log = logging.getLogger(__name__)


class ClusterKey(NamedTuple):
    """What identifies a cluster without a connection.

    Attributes:
        owner: An identifier that `key_of` derives from `SavedCluster.id`; "" if the cluster is not saved.
        places: The `Address.place` of each of its servers.
    """

    owner: str
    places: frozenset[str]

    def matches(self, other: "ClusterKey") -> bool:
        """Return whether both are the same saved cluster, or share a server while at most one of them is saved."""
        return self.owner == other.owner if self.owner and other.owner else not self.places.isdisjoint(other.places)


def key_of(config: ClusterConfig) -> ClusterKey:
    """Return the key that identifies a cluster without connecting, from its saved ID and its addresses.

    Use `ClusterKey.matches` to check whether two keys mean the same cluster.
    """
    places = frozenset(address.place for address in config.addresses)
    # An address that was removed from a saved cluster may belong to another one by now.
    return ClusterKey(_owner(config.saved_id), places if config.saved_id else places | config.earlier_places)


def parse_key(addresses: Iterable[str], saved_id: str = "") -> ClusterKey:
    """Return the key that identifies a cluster, for example in `find_history`.

    Args:
        addresses: Texts for `parse_addresses`. Invalid texts are skipped.
        saved_id: The `SavedCluster.id`; "" if the cluster is not saved.
    """
    places: set[str] = set()
    for text in addresses:
        with suppress(AddressError):
            places.update(address.place for address in parse_addresses(text))
    return ClusterKey(_owner(saved_id), frozenset(places))


def _owner(saved_id: str) -> str:
    # Until 0.4.0, only the name of the file said to which saved cluster it belongs.
    return saved_id and journal_path(_SAVED + saved_id).stem


@dataclass(frozen=True)
class History:
    """The journal of one cluster.

    Attributes:
        path: The file.
        key: The cluster's identity. For an unsaved cluster, it includes every address at which the cluster was seen.
        about: The journal's table `meta`.
        first_ns: When its oldest observation was received, in epoch nanoseconds; 0 if it has none.
        last_ns: When its last observation was received; 0 if it has none.
        is_borrowed: This is an unsaved cluster's journal, chosen because a saved cluster's address now leads to the
            unsaved cluster. The journal does not adopt the saved cluster's name or id.
    """

    path: Path
    key: ClusterKey
    about: Mapping[str, str]
    first_ns: int = 0
    last_ns: int = 0
    is_borrowed: bool = False


def list_histories(folder: Path) -> list[History]:
    """Return the readable journals of a folder, except those of the demo, the latest first. Call it in a thread."""
    found = []
    with suppress(OSError):
        for path in sorted(folder.glob(f"*{SUFFIX}")):
            if not (path.name.startswith(DEMO) or is_set_aside(path)):
                with suppress(RecordingError):
                    found.append(_read_history(path))
    return sorted(found, key=lambda history: -history.last_ns)


def _read_history(path: Path) -> History:
    with opened(path) as reader:
        stored: Mapping[str, object] = reader.meta()  # SQLite does not enforce the type of a column
        about = {key: value for key, value in stored.items() if isinstance(value, str)}
        span_ns = reader.span_ns() or (0, 0)
    owner = about.get(OWNER) or (path.stem if path.stem.startswith(_SAVED) else "")
    places = about[PLACES].splitlines() if PLACES in about else parse_key(about.get("sources", "").split()).places
    return History(path, ClusterKey(owner, frozenset(places)), about, *span_ns)


def find_history(histories: Iterable[History], key: ClusterKey, members: Collection[str] = ()) -> History | None:
    """Return the latest history of a cluster; None if it has none.

    For a saved cluster, a history that belongs to it wins over one that only has its addresses.

    Args:
        histories: From `list_histories`.
        key: The cluster.
        members: If given, the history must share a member with them. That reads the journals.
    """
    matching = (history for history in histories if history.key.matches(key))
    for history in sorted(matching, key=lambda history: bool(key.owner) and not history.key.owner):
        if not members or any(node in members for node in (read_last_seen(history.path) or LastSeen(0)).members):
            return history
    return None


def choose_history(key: ClusterKey, default: Path, members: Collection[str] = ()) -> History:
    """Return the history to continue, or else a new one. This reads journals, but creates no file.

    Args:
        key: The cluster.
        default: The path for a new journal, in the folder that is searched. If another history has this path, a number
            is added to the name.
        members: If not empty, an existing history must have one of these members.
    """
    histories = list_histories(default.parent)
    if (found := find_history(histories, key, members)) is not None:
        has_own = bool(key.owner) and any(history.key.owner == key.owner for history in histories)
        return replace(found, is_borrowed=has_own and not found.key.owner)
    taken = {history.path for history in histories}
    paths = chain([default], (default.with_stem(f"{default.stem}_{number}") for number in count(2)))
    return History(next(path for path in paths if path not in taken), key, {})


def read_last_seen(path: Path) -> LastSeen | None:
    """Return what a journal last knew about its cluster; None if it knows nothing, or cannot be read."""
    with suppress(RecordingError), opened(path) as reader:
        return next(filter(None, map(last_seen_in, run_ends(reader, reversed(reader.runs())))), None)
    return None


def apply_retention(folder: Path, now_ns: int, age_s: float) -> None:
    """Delete old data from the histories that are not being recorded. Call this in a thread.

    The system's clock may be wrong, so a jump forward counts only after an hour was recorded with the new date.

    A journal that cannot be changed is logged and skipped.

    Args:
        folder: The folder of the journals.
        now_ns: The current time, in epoch nanoseconds.
        age_s: The age above which data is deleted.
    """
    histories, spans = list_histories(folder), list[RunPart]()
    for history in histories:
        with suppress(RecordingError), opened(history.path) as reader:
            spans += (RunPart(chunk.first_ns, chunk.last_ns) for chunk in reader.chunks())
    limit_ns = min(estimate_now(_without_overlaps(spans), now_ns)) - age_s * NS
    for history in histories:
        if history.key.places and 0 < history.first_ns < limit_ns:
            try:
                delete_before(history.path, limit_ns)
            except FAILURES as error:
                _log.warning("old data was not deleted from %s: %s", history.path, reason_of(error))


def _without_overlaps(spans: Iterable[RunPart]) -> list[RunPart]:
    """Return the spans in order, so that a minute counts once, however many clusters were recorded in it."""
    merged: list[RunPart] = []
    for span in sorted(spans):
        end_ns = merged[-1].end_ns if merged else span.begin_ns
        merged.append(RunPart(max(span.begin_ns, end_ns), max(span.end_ns, end_ns)))
    return merged
