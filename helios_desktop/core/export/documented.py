"""Recognises messages that have only documented keys, as a gateway with the documented API sends them.

Their `data` is exported as it is. To find that out while decoding is four times as fast as to compare all keys, as
`event_json.py` does for other messages. The results are the same.
"""

from typing import Annotated, Any, ClassVar, Final, Union

import msgspec
from msgspec import Meta, Struct, defstruct, field

from helios_desktop.core.model.json_codec import UNREADABLE
from helios_desktop.core.model.messages import MAX_MEMBERS, MAX_METRICS, MAX_TEXT, Text, Whole

_Name = Annotated[str, Meta(min_length=1, max_length=MAX_TEXT)]


class _Data(Struct, gc=False, forbid_unknown_fields=True):
    """The documented keys of one type, in the order in which they are exported."""


class _Status(_Data):
    node_id: _Name
    state: Text | None = None
    term: Whole | None = None
    commit_index: Whole | None = None
    last_applied: Whole | None = None
    leader: _Name | None = None
    peers: Annotated[list[Text], Meta(max_length=MAX_MEMBERS - 1)] | None = None

    def __post_init__(self) -> None:
        if self.peers:
            self.peers.sort()  # like those of other messages


class _Stats(_Data):
    count: Whole
    avg_value_ms: float
    min_value_ms: float
    max_value_ms: float


class _Latency(_Data):
    aggregated: Annotated[dict[str, _Stats], Meta(max_length=MAX_MEMBERS)]


class _Uptime(_Data):
    current_uptime: Text
    total_sessions: Whole | None = None
    total_uptime: Text | None = None


class _Snapshot(_Data):
    index: Whole
    term: Whole | None = None
    size_bytes: Whole | None = None
    duration_ms: Whole | float | None = None


class _Metric(_Data, kw_only=True):
    type: Text
    help: Text = ""
    value: Whole | float


class _ErrorText(_Data):
    error: _Name


class _Message(Struct, gc=False, kw_only=True, forbid_unknown_fields=True, tag_field="type"):
    timestamp: str = ""


class _Pong(_Message, kw_only=True, tag="pong"):
    data: ClassVar[None] = None
    received: _Data | None = field(name="data", default=None)


_TYPES: Final = {
    "status": _Status,
    "status_update": _Status,
    "latency": _Latency,
    "uptime": _Uptime,
    "snapshot": _Snapshot,
    "custom_metrics": Annotated[dict[str, _Metric], Meta(max_length=MAX_METRICS)],
    "error": _ErrorText,
}
_MESSAGES: Final = [
    defstruct(name, [("data", data)], bases=(_Message,), kw_only=True, tag=name) for name, data in _TYPES.items()
]
_decode: Final[Any] = msgspec.json.Decoder(Union[_Pong, *_MESSAGES]).decode


def documented_message(text: str) -> Any:
    """Return the message with its `timestamp` and its `data`, which is encoded as it is exported.

    Return None if it has any other key.
    """
    try:
        return _decode(text)
    except UNREADABLE:
        return None
