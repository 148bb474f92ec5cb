"""Hypothesis strategies for arbitrary observations, and a helper that applies them."""

import json

from hypothesis import strategies as st

from helios_desktop.core.cluster.state import ClusterState
from helios_desktop.core.model.event import Event
from helios_desktop.core.model.observation import (
    Cause,
    ConnectionChange,
    Kind,
    Observation,
    Phase,
    connection_observation,
    tick,
)
from helios_desktop.core.projection.history.sampling import add_samples
from helios_desktop.core.projection.history.series_store import SeriesStore
from helios_desktop.core.projection.reducer import apply_observation
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import Topic
from tests.support.documented_messages import SERVER_MESSAGE_TYPES
from tests.support.reducer_driver import NS

MEMBERS = ("node1", "node2", "node3", "node4")
names = st.sampled_from([*MEMBERS, "", "gateway:1"])
numbers = st.one_of(st.integers(), st.integers(0, 9), st.floats(), st.just(10**400))
words = st.one_of(
    st.sampled_from(["Leader", "Follower", "Candidate", "added", "removed", "", "9" * 5_000 + "s"]), st.text()
)
json_values = st.recursive(
    st.one_of(st.none(), st.booleans(), numbers, words, names),
    lambda inner: st.one_of(st.lists(inner, max_size=3), st.dictionaries(words, inner, max_size=3)),
    max_leaves=8,
)
KEYS = [
    "node_id",
    "state",
    "term",
    "commit_index",
    "last_applied",
    "leader",
    "peers",
    "snapshot_last",
    "node",
    "indices",
    "uptime",
    "uptime_stats",
    "snapshot",
    "old_state",
    "new_state",
    "event_type",
    "peer_id",
    "aggregated",
    "current_uptime",
    "current_uptime_ms",
    "index",
    "size_bytes",
    "error",
    "id",
    "reachable",
    "count",
    "append_entries",
    "has_snapshot",
    "metrics",
    "total_metrics",
]
bodies = st.dictionaries(st.sampled_from(KEYS), st.one_of(json_values, names, st.integers(0, 9)), max_size=9)
statuses = st.fixed_dictionaries(
    {
        "node_id": st.sampled_from(MEMBERS),
        "state": st.sampled_from(["Leader", "Follower", "Candidate", "x"]),
        "term": st.integers(0, 5),
        "commit_index": st.integers(0, 50),
        "leader": st.sampled_from([*MEMBERS, "", None]),
        "peers": st.lists(st.sampled_from(MEMBERS), max_size=4),
    }
)
types = st.sampled_from([*SERVER_MESSAGE_TYPES, "new"])
messages = st.one_of(
    st.builds(
        lambda kind, data, seq, prev: json.dumps({"type": kind, "data": data, "seq": seq, "prev": prev, "boot": "a"}),
        types,
        st.one_of(bodies, json_values),
        st.integers(0, 3),
        st.integers(0, 3),
    ),
    st.builds(lambda data: json.dumps({"type": "status", "data": data}), statuses),
    st.text(),
)
changes = st.builds(ConnectionChange, st.sampled_from(Phase), st.sampled_from(Cause))
sources = st.sampled_from(
    [f"GET /admin/cluster/{name}" for name in ("status", "latency", "uptime", "snapshot", "metrics")]
)


@st.composite
def recordings(draw: st.DrawFn) -> list[Observation]:
    """Generate valid and invalid observations of a few gateways."""
    now_ns = draw(st.integers(0, 2**62))
    observations: list[Observation] = []
    for _ in range(draw(st.integers(1, 25))):
        now_ns += draw(st.integers(0, 20 * NS))
        observer = draw(names)
        epoch = draw(st.integers(0, 2))
        match draw(st.sampled_from(Kind)):
            case Kind.TICK:
                observations.append(tick(now_ns))
            case Kind.CONNECTION if draw(st.booleans()):
                observations.append(connection_observation(observer, epoch, now_ns, draw(changes)))
            case Kind.SENT if draw(st.booleans()):
                topics = frozenset(draw(st.sets(st.sampled_from(Topic))))
                observations.append(Observation(observer, epoch, now_ns, Kind.SENT, subscribe_frame(topics)))
            case Kind.REST:
                text = json.dumps(draw(st.one_of(bodies, json_values)))
                observations.append(Observation(observer, epoch, now_ns, Kind.REST, text, draw(sources)))
            case kind:
                observations.append(Observation(observer, epoch, now_ns, kind, draw(messages)))
    return observations


def play(recording: list[Observation]) -> tuple[ClusterState, list[Event]]:
    state = ClusterState()
    book = SeriesStore()
    events: list[Event] = []
    for observation in recording:
        before = state
        state, new_events = apply_observation(before, observation)
        add_samples(book, before, state, observation)
        events += new_events
        if observation.kind is Kind.FRAME:
            assert sum(event.observation is observation and not event.is_derived for event in new_events) == 1
    return state, events
