"""Estimate each message's transit delay from its timestamp, so that network jitter does not distort rates.

Only differences between timestamps are used, so the sender's clock offset does not matter.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.observer_state import SenderClock
from helios_protocol.timestamps import NS, EpochNs, parse_timestamp

_MAX_CHANGE_NS: Final = 30 * NS
"""Largest plausible change in delay. Larger changes are treated as a jump in the sender's clock."""
_NS_PER_US: Final = 1_000


def next_clock(clock: SenderClock, timestamp: str, now_ns: EpochNs) -> SenderClock:
    """Update the estimated transit delay from a new message's timestamp and arrival time.

    The timestamp and the current estimate predict when the message should arrive. The estimate changes only if the
    message arrives earlier or later than predicted. A timestamp in whole seconds predicts a range of times, because its
    fractional second can only be estimated from arrival times. The estimate is kept if the timestamp is missing, or if
    the sender's clock has frozen or jumped.

    Args:
        clock: The result for the previous message of this type, or `SenderClock()` for the first.
        timestamp: The message's raw timestamp.
        now_ns: When the message arrived.
    """
    timestamp_ns = parse_timestamp(timestamp)
    if timestamp_ns is None:
        return clock

    timestamp_us = timestamp_ns // _NS_PER_US
    resolution_ns = 0 if "." in timestamp else NS
    passed_ns = (timestamp_us - clock.timestamp_us) * _NS_PER_US
    interval_ns = now_ns - clock.arrived_ns
    silence_ns = max(clock.silence_ns, interval_ns)
    if not passed_ns and now_ns - clock.advanced_ns >= 2 * resolution_ns:
        return replace(clock, arrived_ns=now_ns, silence_ns=silence_ns)

    earliest_ns = clock.earliest_ns + passed_ns
    latest_ns = clock.latest_ns + passed_ns
    expected_ns = min(max(now_ns, earliest_ns), latest_ns + resolution_ns)
    change_ns = now_ns - expected_ns
    if abs(change_ns) > resolution_ns:
        # The fractional second is unknown here, so use the midpoint. Either extreme could double the error.
        change_ns = now_ns - (earliest_ns + latest_ns + resolution_ns) // 2

    # The delay cannot grow by more than the time without messages. A larger increase means a frozen sender clock.
    is_plausible = -_MAX_CHANGE_NS <= change_ns <= min(_MAX_CHANGE_NS, silence_ns + resolution_ns)
    if not clock.latest_ns or passed_ns < 0 or not is_plausible:
        return SenderClock(
            clock.delay_ns, timestamp_us, earliest_ns=now_ns - resolution_ns, latest_ns=now_ns, arrived_ns=now_ns
        )

    return SenderClock(
        delay_ns=clock.delay_ns + change_ns,
        timestamp_us=timestamp_us,
        earliest_ns=max(earliest_ns + change_ns, now_ns - resolution_ns),
        latest_ns=min(latest_ns + change_ns, now_ns),
        advanced_ns=now_ns if passed_ns else clock.advanced_ns,
        arrived_ns=now_ns,
    )
