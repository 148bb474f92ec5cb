"""The demo panel toggles faults on the selected node."""

from collections.abc import AsyncIterator

import pytest
from PySide6.QtCore import Qt
from PySide6.QtGui import QGuiApplication

from helios_desktop.qt.inspector.demo_panel import DemoPanel, FaultButton
from helios_desktop.qt.navigation.view_context import ViewContext
from tests.support.fake_demo import FakeDemo
from tests.support.fakes import FakeCluster, strict_tasks
from tests.support.qt.fakes import show
from tests.support.qt.user import click
from tests.support.waiting import until


def is_on(button: FaultButton) -> bool:
    return bool(button.property("kind") == "on")


@pytest.fixture
async def panel(view: ViewContext, live: FakeCluster, demo: FakeDemo) -> AsyncIterator[DemoPanel]:
    """Yield the demo panel for a live cluster."""
    tasks = strict_tasks()
    demo_panel = DemoPanel(view, tasks)
    show(view, live.monitor, demo)
    demo_panel.resize(400, 800)
    demo_panel.show()
    yield demo_panel
    await tasks.close()
    demo_panel.deleteLater()


async def test_fault_stays_on_for_its_node_and_offers_to_end_it(panel: DemoPanel, demo: FakeDemo) -> None:
    click(panel.nodes["node3"])
    button = panel.buttons["partition"]
    click(button)
    await until(lambda: is_on(button))
    assert demo.faults == [{"fault": "partition", "nodes": ["node3"]}]
    assert button.text() == button.accessibleName() == "Reconnect"
    click(panel.nodes["node1"])
    assert not is_on(button)


async def test_ending_a_partition_keeps_the_other_faults(panel: DemoPanel, demo: FakeDemo) -> None:
    for name in ("slow", "partition", "stop"):
        click(panel.buttons[name])
        await until(lambda name=name: is_on(panel.buttons[name]))
    demo.faults.clear()
    click(panel.buttons["partition"])
    await until(lambda: not is_on(panel.buttons["partition"]))
    assert demo.faults == [{"fault": "heal"}, {"fault": "slow", "delay_ms": 200, "node": "node1", "jitter_ms": 0}]
    click(panel.buttons["slow"])
    await until(lambda: not is_on(panel.buttons["slow"]))
    assert demo.faults[-1] == {"fault": "slow", "delay_ms": 0, "node": "node1"}
    click(panel.buttons["stop"])
    await until(lambda: not is_on(panel.buttons["stop"]))
    assert demo.faults[-1] == {"fault": "start", "node": "node1"}


@pytest.mark.parametrize(
    "fault",
    [
        {"fault": "stop", "node": "node2"},
        {"fault": "freeze", "node": "node2"},
        {"fault": "slow_disk", "node": "node2", "delay_ms": 50},
        {"fault": "partition", "nodes": ("node1", "node2"), "one_way": True},
        {"fault": "slow", "node": None, "delay_ms": 50, "jitter_ms": 5},
        {"fault": "lose", "node": "node2", "loss": 0.5},
        {"fault": "pause"},
    ],
    ids=lambda fault: fault["fault"],
)
async def test_heal_all_clears_every_kind(panel: DemoPanel, demo: FakeDemo, fault: dict[str, object]) -> None:
    await demo.fault(fault)
    assert demo.active_faults() == [fault]

    click(panel.buttons["heal"])

    await until(lambda: not demo.active_faults())


@pytest.mark.parametrize(
    ("button", "fault"),
    [
        ("stop", "node1 stopped"),
        ("partition", "node1 partitioned"),
        ("outbound", "outbound traffic from node1 blocked"),
        ("slow", "200 ms latency on node1"),
    ],
)
async def test_only_the_toggled_fault_is_noted(
    panel: DemoPanel, demo: FakeDemo, live: FakeCluster, button: str, fault: str
) -> None:
    await demo.fault({"fault": "slow", "node": "node2", "delay_ms": 50})

    click(panel.buttons[button])
    await until(lambda: is_on(panel.buttons[button]))
    click(panel.buttons[button])
    await until(lambda: not is_on(panel.buttons[button]))

    assert [" ".join(note.text.split()) for note in live.monitor.notes] == [
        f"Injected: {fault}",
        f"No longer injected: {fault}",
    ]


async def test_buttons_follow_another_client(panel: DemoPanel, demo: FakeDemo) -> None:
    await demo.fault({"fault": "partition", "nodes": ["node1", "node2"], "one_way": True})
    await demo.fault({"fault": "speed", "factor": 7})
    panel.refresh()
    assert [name for name, button in panel.buttons.items() if is_on(button)] == ["outbound"]
    assert panel.buttons["speed"].text() == "Speed: 7×"

    await demo.fault({"fault": "heal", "nodes": ["node1"]})
    panel.refresh()
    assert not any(map(is_on, panel.buttons.values()))
    click(panel.nodes["node2"])
    assert is_on(panel.buttons["outbound"])


async def test_commands_are_sent_once(panel: DemoPanel, demo: FakeDemo) -> None:
    for number, name in enumerate(("transfer", "snapshot", "remove", "add"), 1):
        click(panel.buttons[name])
        await until(lambda number=number: len(demo.faults) == number)
    assert demo.faults == [
        {"fault": "transfer", "node": "node1"},
        {"fault": "snapshot", "node": "node1"},
        {"fault": "remove", "node": "node1"},
        {"fault": "add"},
    ]


async def test_refused_command_is_explained_and_changes_nothing(panel: DemoPanel, demo: FakeDemo) -> None:
    demo.error = "The demo gateway rejected the fault: node: is the last voter"
    click(panel.buttons["speed"])
    await until(lambda: panel.error.text() == demo.error)
    assert panel.buttons["speed"].text() == "Speed: 1×"
    click(panel.buttons["stop"])
    await until(lambda: len(demo.faults) == 2)
    assert not is_on(panel.buttons["stop"])


async def test_faults_of_this_demo_are_remembered(
    panel: DemoPanel, view: ViewContext, live: FakeCluster, demo: FakeDemo
) -> None:
    click(panel.buttons["speed"])
    click(panel.buttons["slow"])
    await until(lambda: is_on(panel.buttons["slow"]))
    show(view, FakeCluster().monitor)
    show(view, live.monitor, demo)
    assert panel.buttons["speed"].text() == "Speed: 5×"
    assert is_on(panel.buttons["slow"]) is True
    other = FakeDemo()
    other.url = "http://127.0.0.1:4343"
    show(view, FakeCluster().monitor, other)
    assert panel.buttons["speed"].text() == "Speed: 1×"
    assert is_on(panel.buttons["slow"]) is False


async def test_address_and_password_can_be_copied(panel: DemoPanel) -> None:
    click(panel.buttons["address"])
    assert QGuiApplication.clipboard().text() == panel.address.text() == "http://127.0.0.1:4242"
    click(panel.buttons["password"])
    assert QGuiApplication.clipboard().text() == "drowssap"


async def test_click_on_a_fault_takes_no_focus(panel: DemoPanel) -> None:
    # The next Space pauses the view, and does not stop another node.
    assert {button.focusPolicy() for button in panel.findChildren(FaultButton)} == {Qt.FocusPolicy.TabFocus}
