"""The identity of a graph, and the text by which settings, recordings and the window store it."""

from collections.abc import Iterable
from typing import Final, NamedTuple, Self

LATENCY: Final = "latency"
METRIC: Final = "metric"
OTHER_LATENCY: Final = "latency_of"
"""Family of the window's additional latency graphs, which follow the statistic of its main one."""
_RARE_RPCS: Final = ("request_vote", "install_snapshot")


class GraphId(NamedTuple):
    """Identifies a graph. Its text, such as `lag`, `latency:append_entries:p99` or `metric:gauge:heap`, is stored.

    Attributes:
        family: `LATENCY`, `OTHER_LATENCY` or `METRIC`, or the whole key of any other graph.
        name: The RPC type or the metric. The server chooses it, so it may contain colons.
        variant: The statistic of a latency, or the kind of a metric.
    """

    family: str
    name: str = ""
    variant: str = ""

    @classmethod
    def parse(cls, text: str) -> Self:
        """Return the identity that `str` prints as `text`. There may be no such graph."""
        family, _colon, rest = text.partition(":")
        if family == LATENCY and rest:
            name, _colon, variant = rest.rpartition(":")
        elif family == METRIC:
            variant, _colon, name = rest.partition(":")
        elif family == OTHER_LATENCY:
            name, variant = rest, ""
        else:
            return cls(text)
        return cls(family, name, variant)

    def __str__(self) -> str:
        if self.family == METRIC:
            return f"{METRIC}:{self.variant}:{self.name}"
        return ":".join(filter(None, self))

    @property
    def is_rare_rpc(self) -> bool:
        """Whether this is the latency of calls that are made only around an election or a snapshot."""
        return self.family == LATENCY and self.name in _RARE_RPCS


def metric_names(keys: Iterable[str]) -> tuple[str, ...]:
    """Return the names of the custom metrics among the graphs with these keys."""
    return tuple(graph.name for graph in map(GraphId.parse, keys) if graph.family == METRIC)
