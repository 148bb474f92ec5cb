"""Reproduce the inaccuracies in a Go gateway's reports about its node and peers (wire.md §9)."""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from helios_gateway.simulation.engine.history import rpc_record
from helios_gateway.simulation.engine.reports import NodeView, PeerRecord, PeerView, RpcRecord

_REFUSALS_UNTIL_UNREACHABLE: Final = 3


def as_go_gateway(view: NodeView) -> NodeView:
    """Distort a node's view to match what a Go gateway would report (wire.md §9).

    - Only a refused connection counts as an error, so a peer whose packets are dropped stays reachable.
    - Latencies cover the last 100 requests of each kind, including hung requests; `aggregated` combines all kinds.
    - Only the leader knows who the leader is.
    - After the first snapshot the log index restarts at 1, but the commit index does not. Nothing more is applied
      until the new index has passed the old commit index.
    """
    is_leader = view.role == "Leader"
    view = replace(
        view,
        leader=view.id if is_leader else "",
        latency={peer: _without_timeouts(record) for peer, record in view.latency.items()},
    )
    if not view.snapshots:
        return view
    base = view.snapshots[0].index
    last_log = max(0, view.last_log_index - base)
    commit_index = max(base, min(last_log, view.commit_index - base))
    return replace(
        view,
        last_log_index=last_log,
        commit_index=commit_index,
        last_applied=commit_index,
        peers=tuple(_after_snapshot(peer, base) for peer in view.peers),
    )


def _without_timeouts(record: PeerRecord) -> PeerRecord:
    refusals = record.consecutive_refusals
    kinds = (record.append_entries, record.request_vote, record.install_snapshot)
    return replace(
        record,
        append_entries=_of_samples(record.append_entries, record.append_entries.waited_s),
        request_vote=_of_samples(record.request_vote, record.request_vote.waited_s),
        aggregated=_of_samples(record.aggregated, [sample for kind in kinds for sample in kind.waited_s]),
        reachable=refusals < _REFUSALS_UNTIL_UNREACHABLE,
        consecutive_errors=refusals,
    )


def _of_samples(record: RpcRecord, samples_s: Sequence[float]) -> RpcRecord:
    if not samples_s:
        return record
    sample_record = rpc_record(record.count, record.error_count, [1e3 * sample for sample in samples_s])
    return replace(sample_record, last_ms=record.last_ms, recent_ms=record.recent_ms)


def _after_snapshot(peer: PeerView, base: int) -> PeerView:
    if peer.match_index is None:
        return peer
    match_index = max(0, peer.match_index - base)
    return replace(peer, match_index=match_index, next_index=match_index + 1)
