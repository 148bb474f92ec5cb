"""Find the time at which a line changed within one range, by fitting a step or a ramp, and `judge` both sides."""

from functools import lru_cache
from typing import Final

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view

from helios_desktop.core.comparison.rule import HOUR_S, Onset, Outcome, Scale, Verdict, judge, typical
from helios_desktop.core.graphs.samples import Array, Indices

DAY_S: Final = 86_400
_MIN_SIDE_S: Final = 120
_BINS_S: Final = (5, 10, 20, 30, 60, 120, 300, 600, 900, 1_800, HOUR_S)
_MAX_BINS: Final = 400
_WAVE_PER_HOUR: Final = 0.25
"""Share by which the daily rhythm may move a line in an hour."""
_MIN_FIT: Final = 0.7  # a line that correlates less with its best step or ramp only goes up and down
_CLEAN_FIT: Final = 0.95


def judge_since(earlier: Array, values: Array, scale: Scale) -> Verdict:
    """Return a line's one change, and its onset. `earlier` has the values of an earlier day, or NaN."""
    seen = np.flatnonzero(~np.isnan(values))
    lasting = _lasting_change(earlier, values, scale)
    if lasting and _is_leak(lasting):
        return lasting

    count = max(1, _MIN_SIDE_S // scale.step_s, min(HOUR_S // scale.step_s // 2, len(seen) // 12))
    cut = count + int(jumps.argmin()) if len(jumps := _jumps(values, seen, count)) else len(seen)
    old, new = (values[part] for part in (seen[max(0, cut - len(seen) // 12) : cut], seen[cut : cut + len(seen) // 12]))
    if len(old) and len(new) and np.median(new) < 0.75 * np.median(old):  # a restart may have cut a leak in two
        is_before = 2 * cut > len(seen)
        longer = np.where((np.arange(len(values)) < seen[cut]) == is_before, values, np.nan)
        if (leak := _lasting_change(earlier, longer, scale)) and _is_leak(leak):
            return leak._replace(outcome=Outcome.BRIEF) if is_before else leak

    undone = _unique_level(earlier, values, scale, count, is_at_end=False)
    if undone and (lasting is None or np.allclose(np.array(lasting[1:3]), np.array(undone[2:0:-1]), rtol=0.25)):
        return undone  # a lasting change with the same values in reverse only undoes it
    recent = lasting or _unique_level(earlier, values, scale, min(count, -(-600 // scale.step_s)), is_at_end=True)
    return recent or Verdict(Outcome.SAME, None, typical(values[seen]))


def _is_leak(verdict: Verdict) -> bool:
    return verdict.onset is not None and verdict.onset.is_drift and verdict.direction > 0


def _lasting_change(earlier: Array, values: Array, scale: Scale) -> Verdict | None:
    seen = np.flatnonzero(~np.isnan(values))
    day, hour = DAY_S // scale.step_s, HOUR_S // scale.step_s
    has_days = len(seen) > 1.5 * len(np.unique(seen % day))
    usual, padded = earlier, np.pad(values, day, constant_values=np.nan)
    for other_day in padded[: len(values)], padded[2 * day :]:
        usual = np.where(np.isnan(usual), other_day, usual)

    lines = [values[seen]]
    if not has_days and np.isfinite(ratios := values[seen] / usual[seen]).mean() > 0.9:
        lines.append(np.nan_to_num(ratios, nan=1, posinf=1, neginf=1))  # the line without its daily rhythm
    correlation, cut, is_drift = max(_best_fit(seen, line, scale.step_s, has_days=has_days) for line in lines)
    count = min(cut, len(seen) - cut, hour, len(seen) // (6 if is_drift else 1))

    verdict = Verdict(Outcome.SAME)
    if has_days:  # the last day before the cut against the last day of all
        sides = np.full((2, 2, day), np.nan)
        sides[:, (seen >= seen[cut]).astype(int), seen % day] = values[seen], earlier[seen]
        (old, new), (usual_old, usual_new) = sides
        against_usual = {judge(*pair, scale, 0.22).outcome for pair in ((usual_old, old), (usual_new, new))}
        if np.count_nonzero(~np.isnan(old + new)) >= count // 2 and against_usual != {Outcome.SAME}:
            verdict = judge(old, new, scale, 0.22)
    elif count:
        left, right = seen[cut - count : cut], seen[-count:] if is_drift else seen[cut : cut + count]
        share = 0.15 if correlation > _CLEAN_FIT and not is_drift else 0.3
        against_usual = {judge(usual[side], values[side], scale, min(share, 0.25)).outcome for side in (left, right)}
        if Outcome.TOO_LITTLE in against_usual:
            share = min(1, share + _WAVE_PER_HOUR * (right[0] - left[-1]) / hour)
        if against_usual & {Outcome.TYPICAL, Outcome.TOTAL, Outcome.TOO_LITTLE}:
            verdict = judge(values[left], values[right], scale, share)

    is_found = verdict.outcome in (Outcome.TYPICAL, Outcome.TOTAL) and correlation >= _MIN_FIT
    return verdict._replace(onset=Onset(int(seen[cut - 1]), int(seen[cut]), is_drift)) if is_found else None


def _jumps(values: Array, seen: Indices, count: int) -> Array:
    """Return by how much the next `count` values exceed the last, on a log scale, from the `count`th value on."""
    sums = np.cumsum(_log_like(np.append(0, values[seen])))
    jumps = (sums[2 * count :] - 2 * sums[count:-count] + sums[: -2 * count]) / count
    return np.where(seen[2 * count - 1 :] - seen[: len(jumps)] > 3 * count, 0, jumps)  # nothing across a gap


def _unique_level(earlier: Array, values: Array, scale: Scale, count: int, *, is_at_end: bool) -> Verdict | None:
    """Find a level that no other time shows: between the two sharpest jumps, or too near the end for a fit."""
    seen = np.flatnonzero(~np.isnan(values))
    if not (jumps := _jumps(values, seen, count)).any():
        return None
    cut, end = sorted((int(jumps.argmax()) + count, int(jumps.argmin()) + count))
    if is_at_end:
        first = len(jumps) * 11 // 12
        cut, end = first + int(abs(jumps[first:]).argmax()) + count, len(seen)

    line = values[seen]
    later = line[-count:] if is_at_end else line[cut : cut + count]
    outcome, before, after, _onset = judge(line[cut - count : cut], later, scale, 0.8)
    if outcome is not Outcome.TYPICAL or before is None or after is None:
        return None
    elsewhere = np.concatenate((earlier, line[:cut], line[end:]))
    is_unique = np.count_nonzero((elsewhere - (before + 2 * after) / 3) * (after - before) > 0) < count / 2
    onset = Onset(int(seen[cut - 1]), int(seen[cut]))
    return Verdict(outcome if is_at_end else Outcome.BRIEF, before, after, onset) if is_unique else None


def _log_like(values: Array) -> Array:
    return np.arcsinh(4 * values / (np.median(abs(values)) or 1))


def _best_fit(seen: Indices, values: Array, step_s: int, *, has_days: bool) -> tuple[float, int, bool]:
    """Return how well the best step or ramp fits, the index at which it begins, and whether it is a ramp."""
    width_s = next((width for width in _BINS_S if width >= step_s * max(1, len(values) / _MAX_BINS)), HOUR_S)
    bins, firsts, counts = np.unique(seen * step_s // width_s, return_index=True, return_counts=True)
    means = np.add.reduceat(values, firsts) / counts
    levels = np.median(sliding_window_view(np.pad(means, 4, "reflect"), 9), axis=1)  # without spikes

    margin = min(len(bins) // 2, max(len(bins) // 48, -(-_MIN_SIDE_S // width_s)))
    shapes = _shapes(tuple(bins.tolist()), DAY_S // width_s if has_days else 1, margin)
    logs = _log_like(levels if np.ptp(levels) else means)
    fits = abs(shapes @ logs) * [[1], [0.99]]  # across a long gap, a ramp fits as well as the simpler step
    is_drift, place = np.unravel_index(fits.argmax(), fits.shape)
    if is_drift:  # a steady leak is curved on a log scale, which would date it too early
        place = abs(shapes[1] @ levels).argmax()
    lines = logs, logs.clip(*np.percentile(logs, (10, 90)))  # a spike must not spoil the fit
    fit = max(abs(shapes[is_drift, place] @ line) / (1e-9 + np.linalg.norm(line - line.mean())) for line in lines)
    return 1 if has_days else float(fit), int(firsts[place + margin]), bool(is_drift)


@lru_cache(4)  # most lines have the same gaps
def _shapes(bins: tuple[int, ...], per_day: int, margin: int) -> Array:
    """Return the steps and the ramps that begin in each bin, less their average at each time of day, at unit length."""
    ages = np.subtract.outer(bins, bins[margin : len(bins) - margin + 1]).T
    shapes = np.array([ages >= 0, np.maximum(0, ages)], float)
    shapes[1, 0] = bins  # a drift that began before the range
    is_same_time = np.subtract.outer(bins, bins) % per_day == 0
    shapes -= shapes @ (is_same_time / is_same_time.sum(axis=0))
    return np.asarray(shapes / (1e-9 + np.linalg.norm(shapes, axis=2, keepdims=True)))
