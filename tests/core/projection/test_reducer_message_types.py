"""Check that each message type is registered everywhere it is needed."""

import zlib

from msgspec import Struct

from helios_desktop.core.cluster import observer_state, state
from helios_desktop.core.cluster.checkpoint import REDUCER_VERSION
from helios_desktop.core.model import member_report
from helios_desktop.core.model.event_types import EVENT_TYPES
from helios_desktop.core.sources.helios.codec import REST_BODIES
from helios_desktop.core.sources.registry import SOURCES
from helios_protocol.message_types import MESSAGE_TYPES, types_of
from helios_protocol.messages import Body, Malformed, Unknown
from helios_protocol.topics import Topic


def test_each_message_body_can_be_decoded() -> None:
    assert set(REST_BODIES.values()) == set(Body.__subclasses__()) - {Unknown, Malformed}


def test_each_message_type_has_event_type() -> None:
    assert MESSAGE_TYPES.keys() <= EVENT_TYPES.keys()


def test_each_topic_belongs_to_one_message_type() -> None:
    bodies = {topic: {MESSAGE_TYPES[name].body for name in types_of(topic)} for topic in Topic}
    assert [topic for topic in Topic if len(bodies[topic]) != 1] == []


def test_state_field_change_requires_reducer_version_bump() -> None:
    modules = (state, observer_state, member_report)
    structs = [
        kind for item in modules for kind in vars(item).values() if isinstance(kind, type) and issubclass(kind, Struct)
    ]
    structs += [source.reader.memory for source in SOURCES.values()]
    fields = repr(sorted({kind.__struct_encode_fields__ for kind in structs}))
    # If this fails, raise REDUCER_VERSION, and then update both numbers here.
    assert REDUCER_VERSION == 99
    assert zlib.crc32(fields.encode()) == 3_296_414_141
