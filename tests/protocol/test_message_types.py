"""Lookups derived from the list of message types."""

import pytest

from helios_protocol.message_types import PUBLISHABLE_TYPES, type_of
from helios_protocol.messages import StateChange, UptimeHistory


def test_subclass_inherits_message_type() -> None:
    class Election(StateChange, frozen=True):
        pass

    assert type_of(Election) == "state_change"


def test_undeclared_body_is_rejected() -> None:
    with pytest.raises(TypeError, match="UptimeHistory: it has no MessageType"):
        type_of(UptimeHistory)


def test_gateway_messages_are_not_publishable() -> None:
    assert {"status", "status_update", "latency", "uptime", "pong"}.isdisjoint(PUBLISHABLE_TYPES)
