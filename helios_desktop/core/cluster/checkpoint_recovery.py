"""Continues from a checkpoint whose conclusions cannot be used: those of another version, or inconsistent ones.

A part of a recording, and what a recorder passes on, begin in the middle of a run. What a server reports only once,
such as its kind and its member list, is then only in the checkpoint. The conclusions in there mean nothing to this
version. But each fact has its observation beside it, and those are folded again.

So all versions must keep `now_ns` and `observers` in the state, and the `source` of each observer.

A checkpoint from a stranger's file or recorder can have the right types, and still break what the fold assumes. Only
the fold knows all of that. So if it fails on a restored state, the state is rebuilt in the same way (`with_repair`).
"""

import logging
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any, Final, TypeVar

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import (
    FOLD_VERSION,
    MAX_STATE_BYTES,
    MAX_TIME_NS,
    CheckpointError,
    restore,
    store,
)
from helios_desktop.core.cluster.reducer import apply_observation
from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.compression import decompress
from helios_desktop.core.model.health import ClusterHealth
from helios_desktop.core.model.observation import (
    HELIOS_SOURCE,
    ConnectionChange,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.topics import Topic

_MAX_OBSERVATIONS: Final = 5_000
"""A real state has far fewer observations. A manipulated one could have millions."""

T = TypeVar("T")
_log = logging.getLogger(__name__)


class _AnyState(Struct):
    now_ns: Annotated[int, Meta(ge=0, le=MAX_TIME_NS)]
    observers: dict[str, dict[str, Any]]
    colour_slots: dict[str, int] = {}


def restore_checked(stored: bytes, fold_version: int) -> ClusterState:
    """Return the state of a checkpoint of any version, rebuilt from its last reports if a trial of the fold fails.

    Args:
        stored: The checkpoint, from `checkpoint.store`.
        fold_version: The `FOLD_VERSION` that wrote the checkpoint. If it differs from ours and `restore` fails,
            `restore_foreign` is used.

    Raises:
        CheckpointError: The checkpoint cannot be read.
    """
    try:
        state = restore(stored, fold_version)
    except CheckpointError:
        if fold_version == FOLD_VERSION:
            raise
        return restore_foreign(stored)
    return with_repair(_tried, state)


def with_repair(step: Callable[[ClusterState], T], state: ClusterState) -> T:
    """Return `step(state)`. If that raises, log a warning and retry once with a state rebuilt from the last reports.

    Args:
        step: Must be safe to call twice. An exception of the second call propagates.
        state: A state that derives from a checkpoint.
    """
    try:
        return step(state)
    except Exception:  # noqa: BLE001 - an error of the fold itself is raised again below
        _log.warning("a checkpoint is inconsistent; continuing with its last reports only", exc_info=True)
    rebuilt = ClusterState(now_ns=state.now_ns)
    with suppress(CheckpointError):
        rebuilt = restore_foreign(store(state))
    return step(rebuilt)


def _tried(state: ClusterState) -> ClusterState:
    """Return the state if the fold can continue from it. It may be shown before any observation follows."""
    # Only the front ends depend on these two promises of `state.py`, so the fold would not notice.
    has_topics = all(list(observer.traffic.topics) == list(Topic) for observer in state.observers.values())
    tables: list[Mapping[str, Any]] = [state.members, state.nodes]
    if state.health != ClusterHealth():
        tables.append(state.health.members)
    entries = {(name, name) for name in state.members}
    has_members = all({(name, entry.id) for name, entry in table.items()} == entries for table in tables)
    if not (has_topics and has_members):
        raise CheckpointError("the topics or the members are incomplete")

    apply_observation(state, tick(state.now_ns))
    return state


def restore_foreign(stored: bytes) -> ClusterState:
    """Rebuild a state by folding the observations in a checkpoint of any version again.

    Returns:
        A state with the servers, their last reports and the members, but without history, health or incidents.

    Raises:
        CheckpointError: The bytes cannot be decoded, or name an unknown source.
    """
    try:
        foreign = msgspec.json.decode(decompress(stored, MAX_STATE_BYTES), type=_AnyState)
        distinct = dict.fromkeys(
            observation
            for observation in _observations_in(foreign.observers)
            if 0 <= observation.received_ns <= foreign.now_ns
        )
    except (zlib.error, *DECODE_ERRORS) as error:
        raise CheckpointError(str(error)) from None
    observations = sorted(distinct, key=lambda observation: observation.received_ns)[-_MAX_OBSERVATIONS:]

    state = ClusterState(colour_slots=foreign.colour_slots)
    for observation in observations:
        name = observation.observer
        if name not in state.observers:
            source = foreign.observers.get(name, {}).get("source", "")
            expected = HELIOS_SOURCE if source == "" else source
            change = ConnectionChange(Phase.IDLE, source=str(source))
            state, _events = apply_observation(state, connection_observation(name, 0, observation.received_ns, change))
            if name not in state.observers or state.observers[name].source != expected:
                raise CheckpointError(f"unknown source: {source!r}")
        state, _events = apply_observation(state, observation)

    # Most observations between these are missing: nothing was seen steadily, and no outage or incident is proved.
    observers = dict(state.observers)
    for name, observer in state.observers.items():
        freshness = observer.freshness
        if freshness.steady_ns is not None:
            observers[name] = replace(observer, freshness=replace(freshness, steady_ns=freshness.last_status_ns))
    return ClusterState(
        now_ns=foreign.now_ns,
        observers=observers,
        members=state.members,
        nodes=state.nodes,
        colour_slots=state.colour_slots,
    )


def _observations_in(value: object) -> Iterator[Observation]:
    if isinstance(value, dict) and {"observer", "received_ns", "kind"} <= value.keys():
        with suppress(msgspec.ValidationError):  # a kind that only a later version knows
            yield msgspec.convert(value, Observation)
    elif isinstance(value, dict | list):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            yield from _observations_in(item)
