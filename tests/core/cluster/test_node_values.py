"""Display-only status fields in `NodeContext`."""

from msgspec.structs import replace

from helios_desktop.core.cluster.node_values import NodeContext
from helios_desktop.core.model.member_report import MemberReport
from helios_protocol.messages import Status
from tests.support.spec_messages import GATEWAY, SpecDriver


def test_unmonitored_node_has_empty_status() -> None:
    state = SpecDriver().state

    assert NodeContext("node2", state, state.health, state.now_ns).status_message == Status()


def test_discarded_report_hides_status() -> None:
    state = SpecDriver().state
    observer = replace(state.observers[GATEWAY], report=MemberReport("node1"))
    state = replace(state, observers={GATEWAY: observer})

    assert NodeContext("node1", state, state.health, state.now_ns).status_message == Status()
