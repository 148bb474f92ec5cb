"""What a new type of message needs beside its body: each test names a place that would otherwise be forgotten."""

import zlib
from typing import get_args, get_type_hints

from msgspec import Struct

from helios_desktop.core.cluster import state
from helios_desktop.core.cluster.apply_message import _APPLY
from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.model.messages import Body, Malformed, PeerChange, Pong, Status, Unknown
from helios_desktop.core.sources.helios.codec import _BODIES, _REST_BODIES

BODIES = set(get_args(Body)) - {Unknown, Malformed}


def test_each_message_body_can_be_decoded() -> None:
    assert {get_type_hints(decode)["return"] for decode in _REST_BODIES.values()} == BODIES


def test_each_message_type_is_an_event_type() -> None:
    assert _BODIES.keys() <= EVENT_TYPES.keys()


def test_each_message_body_is_applied_to_the_report_of_its_node() -> None:
    # A status has its own function, a peer change is about the cluster, and a pong about the connection.
    assert BODIES - _APPLY.keys() == {Status, PeerChange, Pong}


def test_fold_version_is_raised_if_the_fields_of_the_state_change() -> None:
    structs = [kind for kind in vars(state).values() if isinstance(kind, type) and issubclass(kind, Struct)]
    fields = repr([kind.__struct_fields__ for kind in structs if kind.__module__ == state.__name__])
    # If this fails, raise FOLD_VERSION, and then update both numbers here.
    assert (FOLD_VERSION, zlib.crc32(fields.encode())) == (21, 2007370174)
