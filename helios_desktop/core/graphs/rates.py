"""Compute per-second rates from cumulative counters, using a sliding window.

The window is measured on the server's clock. Counter values between two messages are interpolated linearly.
"""

from typing import Final, NamedTuple

import numpy as np

from helios_desktop.core.graphs.samples import SAME_TIME_S, Array, Samples, follows_gap, held_until_s
from helios_desktop.core.projection.history.series import MAX_VALID_S, MIN_VALID_S, VALID_INTERVALS, SeriesLike

_WINDOW_S: Final = 5.0
_MIN_WINDOW_S: Final = 4.5
"""Shortest window over which a rate is computed.

Shorter windows amplify timestamp errors. The value is slightly below 5 s, so that two messages sent about 5 s apart are
enough for a rate.
"""


class Rates(NamedTuple):
    """Per-second rates of a counter, as three step series that fill the time between messages differently.

    No rate is computed across a gap or a counter reset.

    Attributes:
        sent: One rate per message. Each rate applies from the message's arrival until the next message arrives or
            becomes overdue.
        shown: The series to draw. It extends `sent` to the time during which a message is overdue. That time shows 0 at
            first, and is backfilled with the late message's rate once the message arrives.
        covered: The series for computing the baseline. Each rate applies to the interval leading up to its message.
            After the last message, the rate is 0 if another message is overdue.
        is_last_a_floor: Whether the last message's rate covers only part of a window, and may be too low.
    """

    sent: Samples
    shown: Samples
    covered: Samples
    is_last_a_floor: bool = False


def counter_rates(counter: SeriesLike, delays: SeriesLike) -> Rates:
    """Compute a counter's rate at each message's arrival time.

    Args:
        counter: Cumulative counter values.
        delays: The server's "delay" series, used to convert arrival times to send times. It is empty in recordings from
            earlier versions.
    """
    counter, sent_s = _with_sent_times(counter, delays)
    times_s = counter.times_s
    totals = counter.values
    if not len(times_s):
        return Rates(counter, counter, counter)

    # A run is a sequence of samples without a gap or a reset.
    begins_run = follows_gap(counter) | (np.diff(totals, prepend=np.inf) < 0)
    ends_run = np.append(begins_run[1:], True)
    run_starts = np.flatnonzero(begins_run)[np.cumsum(begins_run) - 1]

    periods_s = np.where(begins_run, np.inf, np.diff(sent_s, prepend=0))
    valid_s = np.clip(VALID_INTERVALS * periods_s, MIN_VALID_S, MAX_VALID_S)
    ends_s = held_until_s(counter)
    overdue_s = np.minimum(times_s + valid_s, ends_s)
    is_quiet = overdue_s < ends_s

    windows_s = np.minimum(_WINDOW_S, sent_s - sent_s[run_starts])
    bases = np.where(windows_s < _WINDOW_S, totals[run_starts], np.interp(sent_s - _WINDOW_S, sent_s, totals))
    is_full = windows_s >= _MIN_WINDOW_S
    rates = np.maximum(0, totals - bases) / np.where(is_full, windows_s, _WINDOW_S)
    # An error counter may start with a short burst that no later window would cover.
    ends_burst = is_quiet & ~begins_run & (np.diff(sent_s, append=np.inf) > valid_s)
    rates[~(is_full | ends_burst)] = np.nan

    next_rates = np.append(rates[1:], np.nan)
    next_rates[ends_run & is_quiet] = 0
    quiet_rates = np.where(is_quiet, next_rates, np.nan)
    return Rates(
        sent=_steps(times_s, overdue_s, rates),
        shown=_steps(_interleave(times_s, overdue_s), _interleave(overdue_s, ends_s), _interleave(rates, quiet_rates)),
        covered=_steps(times_s, ends_s, next_rates),
        is_last_a_floor=not is_full[-1],
    )


def _with_sent_times(counter: SeriesLike, delays: SeriesLike) -> tuple[Samples, Array]:
    """Return a counter's samples, and the time at which each was sent according to the server's clock.

    Samples whose send time is out of order are dropped, so the returned times never decrease.
    """
    sent_s = counter.times_s
    if len(delays.times_s):
        last_changes = np.searchsorted(delays.times_s, sent_s + SAME_TIME_S, side="right") - 1
        sent_s = sent_s - delays.values[np.maximum(0, last_changes)]

    # A later timestamp may reveal that a message without a usable timestamp was delayed.
    is_in_order = sent_s == np.minimum.accumulate(sent_s[::-1])[::-1]
    samples = Samples(counter.times_s[is_in_order], counter.values[is_in_order], counter.breaks_s, counter.ends_s)
    return samples, sent_s[is_in_order]


def _interleave(first: Array, second: Array) -> Array:
    return np.column_stack((first, second)).ravel()


def _steps(starts_s: Array, ends_s: Array, values: Array) -> Samples:
    """Build a step series from values and their start and end times. NaN values become gaps."""
    is_known = ~np.isnan(values)
    starts_s = starts_s[is_known]
    ends_s = ends_s[is_known]
    precedes_gap = ends_s != np.append(starts_s[1:], np.nan)
    return Samples(
        times_s=starts_s,
        values=values[is_known],
        breaks_s=starts_s[1:][precedes_gap[:-1]],
        ends_s=dict(zip(starts_s[precedes_gap].tolist(), ends_s[precedes_gap].tolist(), strict=True)),
    )
