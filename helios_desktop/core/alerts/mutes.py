"""The clusters whose alerts the user has muted, and until when."""

import logging
from collections.abc import Callable
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from helios_desktop.core.monitor.histories import ClusterKey
from helios_desktop.core.system.atomic_file import write_atomically
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.timestamps import EpochNs

_log = logging.getLogger(__name__)


class _Mute(Struct, frozen=True):
    cluster: ClusterKey
    until_ns: Annotated[int, Meta(le=2**63 - 1)]


class Mutes:
    """Keeps the mutes of all clusters in a file. A cluster finds its mute by the same rule as its history.

    Args:
        folder: The folder of the journals. The constructor reads the file below it.
        now_ns: Returns the system's time.

    Attributes:
        problem: Sentences that say why the last change was not saved; "" if it was. The change applies anyway.
    """

    def __init__(self, folder: Path, now_ns: Callable[[], EpochNs]) -> None:
        self.problem = ""
        self._path = folder / "alerts" / "mutes.json"
        self._now_ns = now_ns
        self._mutes = _read(self._path)

    def until_ns(self, cluster: ClusterKey) -> EpochNs | None:
        """Return when the mute of a cluster ends; None if it is not muted now."""
        return max((mute.until_ns for mute in self._current() if mute.cluster.matches(cluster)), default=None)

    def mute(self, cluster: ClusterKey, duration_ns: int) -> None:
        """Mute a cluster for this long from now. That replaces its earlier mute."""
        self._store([*self._without(cluster), _Mute(cluster, self._now_ns() + duration_ns)])

    def unmute(self, cluster: ClusterKey) -> None:
        """End the mute of a cluster, if it has one."""
        self._store(self._without(cluster))

    def move(self, old: ClusterKey, new: ClusterKey) -> None:
        """Let a cluster keep its mute, if it has one, after it was saved or has got other addresses."""
        if (until_ns := self.until_ns(old)) is not None:
            self._store([*self._without(old), _Mute(new, until_ns)])

    def _current(self) -> list[_Mute]:
        return [mute for mute in self._mutes if mute.until_ns > self._now_ns()]

    def _without(self, cluster: ClusterKey) -> list[_Mute]:
        return [mute for mute in self._current() if not mute.cluster.matches(cluster)]

    def _store(self, mutes: list[_Mute]) -> None:
        self._mutes = mutes
        self.problem = ""
        try:
            write_atomically(self._path, msgspec.json.encode(mutes))
        except OSError as error:
            self.problem = (
                f"The change of the mute lasts only until you quit: {error.strerror or error}. "
                f"Make sure that {self._path.parent} is writable and has free space."
            )
            _log.error("%s", self.problem)


def _read(path: Path) -> list[_Mute]:
    try:
        return msgspec.json.decode(path.read_bytes(), type=list[_Mute]) if path.is_file() else []
    except (OSError, *DECODE_ERRORS) as error:
        _log.error("%s is ignored, so no cluster is muted: %s", path, error)
        return []
