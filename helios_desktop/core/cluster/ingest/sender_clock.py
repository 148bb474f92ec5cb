"""How late each message is, by its timestamp. Without that, a delay in the network would be a dip and a peak in a rate.

Only the time between two timestamps counts, so it does not matter how wrong the sender's clock is.
"""

from typing import Final

from msgspec.structs import replace

from helios_desktop.core.cluster.state import SenderClock
from helios_protocol.timestamps import NS, EpochNs, parse_timestamp

_MAX_CHANGE_NS: Final = 30 * NS
"""If the delay seems to change by more than this, the sender's clock has jumped."""
_NS_PER_US: Final = 1_000


def next_clock(clock: SenderClock, timestamp: str, now_ns: EpochNs) -> SenderClock:
    """Return the clock after a message. Its delay changes only as far as the timestamp proves.

    So the time of arrival fills in within a whole second, and replaces a timestamp that is missing, stands still, or
    jumps.

    Args:
        clock: The result for the previous message of this kind; `SenderClock()` for the first.
        timestamp: The text in the message.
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
        # The arrival says nothing about the fraction of the second. Either end of it could double the error.
        change_ns = now_ns - (earliest_ns + latest_ns + resolution_ns) // 2

    # A delay only grows while nothing arrives. Otherwise, the sender's clock has stood still.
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
