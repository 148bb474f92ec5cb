"""Cache the latest value of each metric for clients that missed an update."""

import threading
from collections.abc import Mapping
from typing import Any

from helios_protocol.messages import MAX_METRICS, labelled_name


class MetricCache:
    """Thread-safe cache of up to `MAX_METRICS` series, each identified by its metric name and labels."""

    def __init__(self) -> None:
        self._lock = threading.RLock()  # a signal handler may publish too
        self._series: dict[str, dict[str, object]] = {}
        self._count = 0

    def update(self, changed: Mapping[str, Any]) -> bool:
        """Update the cache from the `data` of a `custom_metrics` message.

        Returns:
            True if every series was stored, or False if some were dropped because the cache is full.
        """
        with self._lock:
            fits = True
            for name, value in changed.items():
                if value is None:
                    self._delete(name)
                    continue

                metrics = value if isinstance(value, list) else [value]
                for metric in metrics:
                    if not self._store(name, metric):
                        fits = False
            return fits

    def data(self) -> dict[str, Any]:
        """Return all cached series as the payload of a `custom_metrics` message."""
        with self._lock:
            lists = {name: list(series.values()) for name, series in self._series.items()}
        return {name: series if len(series) > 1 else series[0] for name, series in lists.items()}

    def _delete(self, name: str) -> None:
        """Delete all series of a metric, such as `requests`, or one labelled series, such as `requests{svc="api"}`."""
        self._count -= len(self._series.pop(name, ()))

        family = name.partition("{")[0]
        if name in self._series.get(family, ()):
            del self._series[family][name]
            self._count -= 1
            if not self._series[family]:
                del self._series[family]

    def _store(self, name: str, metric: Mapping[str, Any]) -> bool:
        full_name = labelled_name(name, metric.get("labels"))
        if full_name not in self._series.get(name, ()):
            if self._count >= MAX_METRICS:
                return False
            self._count += 1
        self._series.setdefault(name, {})[full_name] = metric
        return True
