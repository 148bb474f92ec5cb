"""The mean latency between two messages, if a server's count, average, minimum and maximum prove to be totals.

The guide does not say which period they cover. In an average since the start, a spike is a slow climb, or invisible.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import IntervalMean, ObserverState
from helios_desktop.core.model.formatting import latency_text
from helios_protocol.messages import Stats
from helios_protocol.timestamps import EpochNs

_PROOFS: Final = 3
"""Consecutive pairs of messages that must fit."""
_REFUTED: Final = -720
"""A sliding window often fits for a while, but not for an hour."""
_MAX_DIGITS: Final = 12
_MAX_ERROR: Final = 0.1


def next_mean(known: IntervalMean, old: Stats | None, new: Stats, now_ns: EpochNs) -> IntervalMean:
    """Derive the mean latency of one kind of RPC between two messages from their cumulative counts and averages.

    Args:
        known: The previous result; `IntervalMean()` at first.
        old: The statistics in the previous message of the same connection and process, if any.
        new: The statistics in the new message.
        now_ns: When the new message arrived.

    Returns:
        The `known` for the next call. Its `mean_ms` is None until several pairs of messages have shown that the
        statistics are cumulative, if there was no call, and if rounding makes the mean too imprecise.
    """
    digits = next((n for n in range(_MAX_DIGITS) if round(new.avg_value_ms, n) == new.avg_value_ms), _MAX_DIGITS)
    if old is None or not 0 < old.count <= new.count:  # a lower count can be a reset
        return IntervalMean(min(known.fits, 0), digits)
    digits = max(digits, known.digits)
    calls = new.count - old.count
    if new.min_value_ms > old.min_value_ms or new.max_value_ms < old.max_value_ms:
        return IntervalMean(_REFUTED, digits)
    if not calls:
        is_unchanged = new.avg_value_ms == old.avg_value_ms
        return replace(known, mean_ms=None, earlier=None) if is_unchanged else IntervalMean(_REFUTED, digits)
    mean_ms = (new.count * new.avg_value_ms - old.count * old.avg_value_ms) / calls
    rounding_ms = 0.5 * 10.0**-digits * (new.count + old.count) / calls
    if not new.min_value_ms - rounding_ms <= mean_ms <= new.max_value_ms + rounding_ms:
        return IntervalMean(_REFUTED, digits)
    found = IntervalMean(min(known.fits + 1, _PROOFS), digits, called_ns=now_ns)
    if found.fits < _PROOFS or rounding_ms > _MAX_ERROR * max(mean_ms, new.avg_value_ms):
        return found
    mean_ms = min(max(mean_ms, new.min_value_ms), new.max_value_ms)
    return replace(found, mean_ms=mean_ms, earlier=(old.count, old.avg_value_ms))


def mean_text(observer: ObserverState, rpc: str) -> str:
    """Return the calculation behind the last `IntervalMean.mean_ms` as text for the user; "" if there is no mean.

    Args:
        observer: The server whose latency messages give the mean.
        rpc: The kind of RPC as the server names it, such as `append_entries`.
    """
    mean = observer.interval_means.get(rpc, IntervalMean())
    latency = observer.report.latency
    new = None if latency is None else (latency.value.aggregated or {}).get(rpc)
    if new is None or mean.earlier is None or mean.mean_ms is None:
        return ""
    count, average_ms = mean.earlier
    return (
        f"count × average, minus that of the message before: ({new.count} × {new.avg_value_ms:.7g} \N{MINUS SIGN} "
        f"{count} × {average_ms:.7g}) ms / {new.count - count} new calls ≈ {latency_text(mean.mean_ms)}"
    )
