"""Continuing from a checkpoint of another version."""

import msgspec
import pytest

from helios_desktop.core.cluster.checkpoint import MAX_STATE_BYTES, CheckpointError, store
from helios_desktop.core.cluster.checkpoint_recovery import restore_foreign
from helios_desktop.core.cluster.projection import blank_projection
from helios_desktop.core.model.compression import compress, decompress
from tests.core.cluster.checkpoints import packed
from tests.replays.lab.replay import RECORDINGS, read_run


def test_etcd_is_judged_the_same_although_all_other_fields_have_changed() -> None:
    observations = read_run(RECORDINGS / "power-off-leader.json.xz").product
    start = len(observations) // 8
    whole = blank_projection(observations[0].received_ns)
    for observation in observations[:start]:
        whole.apply(observation)
    own = msgspec.json.decode(decompress(store(whole.state), MAX_STATE_BYTES))
    observers = {name: {"source": item["source"], "moved": [item]} for name, item in own["observers"].items()}
    part = blank_projection(0)
    part.state = restore_foreign(packed({"now_ns": own["now_ns"], "observers": observers, "health": 7}))
    assert part.state.members.keys() == whole.state.members.keys() != set()
    for observation in observations[start:]:
        whole.apply(observation)
        part.apply(observation)
    found, expected = (
        (state.health.leader, [(incident.cause, incident.nodes) for incident in state.open_incidents])
        for state in (part.state, whole.state)
    )
    assert found == expected
    assert found[1]


_SEEN = {"observer": "a", "epoch": 1, "received_ns": 1, "kind": "rest"}


@pytest.mark.parametrize(
    "stored",
    [
        b"no zlib",
        packed([]),
        packed({"now_ns": 10**19, "observers": {}}),
        packed({"now_ns": 1, "observers": {"a": {"source": "of a later version", "last": _SEEN}}}),
        packed({"now_ns": 1, "observers": {"a": {"source": [], "last": _SEEN}}}),
        compress(b'{"now_ns": 1, "observers": {"a": {"deep": %b}}}' % (b"[" * 5_000 + b"]" * 5_000), 1),
    ],
    ids=["bytes", "list", "time", "source", "type of source", "depth"],
)
def test_what_cannot_be_used_is_an_error(stored: bytes) -> None:
    with pytest.raises(CheckpointError):
        restore_foreign(stored)
