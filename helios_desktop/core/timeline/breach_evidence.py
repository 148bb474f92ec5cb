"""Find the message that reported a breach's worst value."""

from collections.abc import Iterable
from typing import Final

from helios_desktop.core.journal.reader import JournalReader
from helios_desktop.core.model.graph_id import LATENCY, METRIC, GraphId
from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.threshold import Breach
from helios_desktop.core.model.times import RangeNs
from helios_desktop.core.sources.registry import read_frame

_MESSAGES: Final = frozenset({Kind.FRAME, Kind.REST})
_PRECISION_NS: Final = 1_000
"""Maximum error of a sample's time, which is stored as a float."""


def worst_range(breach: Breach) -> RangeNs:
    """Return the range in which the worst message arrived."""
    return breach.worst_ns - _PRECISION_NS, breach.worst_ns + _PRECISION_NS


def worst_message(breach: Breach, candidates: Iterable[Observation]) -> Observation | None:
    """Choose the worst message among the observations in `worst_range`, or return None if there is no message."""
    wanted_type = {LATENCY: "latency", METRIC: "metrics"}.get(GraphId.parse(breach.graph).family, "status")
    messages = (observation for observation in candidates if observation.kind in _MESSAGES)
    return max(messages, key=lambda message: wanted_type in (read_frame(message.text).type or ""), default=None)


def read_worst_message(reader: JournalReader, breach: Breach) -> Observation | None:
    """Return the worst message, or None if it is not in the file. Propagates `JournalReader` errors."""
    before_seq, last_seq = map(reader.seq_at, worst_range(breach))
    return worst_message(breach, (observation for _seq, observation in reader.observations(before_seq, last_seq)))
