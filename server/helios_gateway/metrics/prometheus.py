"""Render the gateway's metrics in the Prometheus text format or OpenMetrics.

Imported lazily on the first scrape, because prometheus-client is slow to import and most gateways are never scraped.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, get_args

from prometheus_client import PROCESS_COLLECTOR
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.exposition import choose_encoder
from prometheus_client.registry import Collector

from helios_gateway.metrics.counters import AbuseReason, Gauges, LoginOutcome, Metrics, RejectionReason, ResumeOutcome


@dataclass
class Exposition(Collector):
    """Prometheus collector for a single `/metrics` scrape.

    Attributes:
        metrics: The gateway's counters.
        gauges: The current values.
        extra_families: Additional metric families, such as cluster health.
    """

    metrics: Metrics
    gauges: Gauges
    extra_families: Iterable[Metric]

    def text(self, accept: str) -> tuple[bytes, str]:
        """Return the metrics and their media type, in the format that the Accept header prefers."""
        try:
            encode, content_type = choose_encoder(accept)
        except TypeError, ValueError:
            # prometheus-client raises on an invalid version in the header, and anyone can send one.
            encode, content_type = choose_encoder("")
        return encode(self), content_type

    def collect(self) -> Iterator[Metric]:
        """Yield all metric families."""
        yield from self._counters()
        gauges = self.gauges
        yield _gauge("ready", "1 if /readyz returns 200", gauges.is_ready)
        yield _gauge("connections", "Open connections of any kind", gauges.connections)
        yield _gauge_by_label("sockets", "Open sockets, by monitored node", "node", gauges.sockets)
        yield _gauge_by_label("node_running", "1 if the simulated node is running", "node", gauges.running)
        yield from self.extra_families
        yield from PROCESS_COLLECTOR.collect()  # memory, CPU time and open files, if the system provides them

    def _counters(self) -> Iterator[Metric]:
        metrics = self.metrics
        yield _counter_by_label("logins", "Login attempts, by outcome", "outcome", metrics.logins, labels=LoginOutcome)
        yield _counter_by_label(
            "refused", "Rejected connections and requests, by reason", "reason", metrics.refused, labels=RejectionReason
        )

        yield _counter_by_label(
            "abused", "Violations of limits on open sockets, by reason", "reason", metrics.abused, labels=AbuseReason
        )
        yield _counter_by_label(
            "sockets_closed", "Sockets that the server closed, by close code", "code", metrics.closed
        )
        yield _counter_by_label(
            "resumed",
            "Sockets that asked for missed messages, by outcome",
            "outcome",
            metrics.resumed,
            labels=ResumeOutcome,
        )

        yield _counter_by_label(
            "messages_published",
            "Published messages, by type, however many clients received them",
            "type",
            metrics.published,
        )
        yield _counter("messages_delivered", "Messages written to clients", metrics.delivered)
        yield _counter("messages_lost", "Messages that were dropped for slow clients", metrics.lost)
        yield _counter("sent_bytes", "Size of all frames written, before TLS", metrics.bytes_out)


def _counter_by_label(
    name: str, description: str, label: str, counts: Mapping[str, int] | Mapping[int, int], labels: Any = None
) -> Metric:
    """Return a counter with one series per label value.

    `labels` is an optional Literal type that lists the possible label values. Their series start at 0, so that
    Prometheus's `rate()` does not miss the first increment.
    """
    family = CounterMetricFamily(f"helios_gateway_{name}", description, labels=[label])
    for value, count in (dict.fromkeys(get_args(labels), 0) | dict(counts)).items():
        family.add_metric([str(value)], count)
    return family


def _counter(name: str, description: str, count: int) -> Metric:
    return CounterMetricFamily(f"helios_gateway_{name}", description, value=count)


def _gauge_by_label(name: str, description: str, label: str, values: Mapping[str, int]) -> Metric:
    family = GaugeMetricFamily(f"helios_gateway_{name}", description, labels=[label])
    for key, value in values.items():
        family.add_metric([key], value)
    return family


def _gauge(name: str, description: str, value: int) -> Metric:
    return GaugeMetricFamily(f"helios_gateway_{name}", description, value=value)
