"""Rebuild the cluster state from an incompatible or inconsistent checkpoint.

Partial recordings and recorder streams start in the middle of a monitoring run, so data that a server reports only
once, such as its type and member list, exists only in the checkpoint. Another version's derived state may be unusable,
but each reported value is stored with the observation that it came from, and those observations can be replayed.

All versions must therefore keep the `now_ns` and `observers` state fields, and each observer's `source` (its server
type).

An untrusted checkpoint may pass type validation and still violate the reducer's invariants. Only running the reducer
reveals this. If the reducer raises on a restored state, `with_repair` rebuilds the state from the stored observations.
"""

import logging
import zlib
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from helios_desktop.core.cluster.checkpoint import (
    MAX_STATE_BYTES,
    MAX_TIME_NS,
    REDUCER_VERSION,
    CheckpointError,
    restore,
    store,
)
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
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.json_codec import DECODE_ERRORS
from helios_protocol.topics import Topic

_MAX_OBSERVATIONS: Final = 5_000
"""Maximum number of observations to replay. Real checkpoints have far fewer; a malicious one could have millions."""

_log = logging.getLogger(__name__)


class _AnyState(Struct):
    now_ns: Annotated[int, Meta(ge=0, le=MAX_TIME_NS)]
    observers: dict[str, dict[str, Any]]
    colour_slots: dict[str, int] = {}


def restore_checked(stored: bytes, reducer_version: int) -> ClusterState:
    """Restore and validate a checkpoint of any version.

    The state is rebuilt from the observations embedded in the checkpoint if validation fails, or if the checkpoint
    comes from another version and cannot be decoded.

    Args:
        stored: The checkpoint, from `checkpoint.store`.
        reducer_version: The reducer version that wrote the checkpoint.

    Raises:
        CheckpointError: The checkpoint cannot be read.
    """
    try:
        state = restore(stored, reducer_version)
    except CheckpointError:
        if reducer_version == REDUCER_VERSION:
            raise
        return restore_foreign(stored)
    return with_repair(_validate, state)


def with_repair[T](step: Callable[[ClusterState], T], state: ClusterState) -> T:
    """Run `step(state)` and return its result, recovering from an inconsistent checkpoint if necessary.

    If `step` raises, log a warning and retry once with a state rebuilt from the servers' last reports.

    Args:
        step: The function to run. It must be safe to call twice. Exceptions from the retry propagate.
        state: A state derived from a checkpoint.
    """
    try:
        return step(state)
    except Exception:  # noqa: BLE001 - a bug in the reducer itself is raised again by the retry
        _log.warning("inconsistent checkpoint; rebuilding the state from its last reports", exc_info=True)
    rebuilt = ClusterState(now_ns=state.now_ns)
    with suppress(CheckpointError):
        rebuilt = restore_foreign(store(state))
    return step(rebuilt)


def _validate(state: ClusterState) -> ClusterState:
    """Return a restored state unchanged, or raise an exception if it is inconsistent.

    The topic and member tables must be complete, and the reducer must be able to apply a trial clock tick. Validation
    cannot wait for the next observation, because the state may be displayed before then.
    """
    # Only the front ends rely on these two invariants from `state.py`, so the reducer would not detect a violation.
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
    """Rebuild a state by replaying the observations embedded in a checkpoint of any version.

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

    # The replayed observations are sparse, so they establish neither continuous coverage nor any outage or incident.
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
        with suppress(msgspec.ValidationError):  # skip observation kinds added in later versions
            yield msgspec.convert(value, Observation)
    elif isinstance(value, dict | list):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            yield from _observations_in(item)
