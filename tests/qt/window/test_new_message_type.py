"""The recipe for a message type (docs/contributing/architecture.md), carried out on a copy of the program."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from helios_desktop.core.cluster.checkpoint import store
from tests.support.fakes import FakeCluster

ROOT = Path(__file__).parents[3]
BODY = """
class Compaction(Body, frozen=True):
    entries: BoundedInt

    def record(self):
        return {"entries": self.entries}
"""
DECLARATION = """
from helios_protocol.messages import Compaction
_MESSAGES = (
    MessageType(
        {"compaction": "The log was truncated."},
        Compaction,
        Subscription(Topic.COMPACTIONS, "Compactions", "Removed entries"),
    ),
"""
USE = """
import sys
from pathlib import Path
from PySide6.QtWidgets import QApplication
from helios_desktop.core.cluster.checkpoint import restore
from helios_desktop.core.cluster.fold import fold
from helios_desktop.core.model.event import restore_fact, store_fact
from helios_desktop.core.model.observation import tick
from helios_protocol.topics import Topic
from helios_protocol.subscription import decode_request, subscribe_frame
from helios_desktop.core.timeline.timeline import LiveFeed, Timeline
from helios_desktop.qt.subscriptions.toggles import SubscriptionsButton
from helios_gateway.http.asyncapi import asyncapi_document
from tests.support.timelines import rows_of
from tests.support.fakes import FakeCluster, view_of
from tests.support.qt.user import click

app, fake = QApplication([]), FakeCluster()
fake.go_live()
fake.frame("node1", "compaction", {"entries": 12})
monitor, timeline = fake.monitor, Timeline(None)
timeline.update(LiveFeed().take(monitor.log, monitor.state, fake.now_ns))
(row,) = [row for row in rows_of(timeline) if row.type == "compaction"]
assert "entries 12" in row.text, row
body = monitor.log[row.event].body
assert restore_fact(store_fact(body)) == body
assert "compaction" in asyncapi_document("1")["components"]["messages"]

assert Topic.COMPACTIONS in decode_request(subscribe_frame(monitor.topics)).topics
button = SubscriptionsButton(view_of(fake))
button.open()
switch = button.popover.switches[Topic.COMPACTIONS]
assert (switch.accessibleName(), switch.isChecked()) == ("Compactions", True)
assert switch.traffic.startswith("last "), switch.traffic
click(switch)
assert '"compactions":false' in subscribe_frame(monitor.topics)

earlier = restore(Path(sys.argv[1]).read_bytes())
later, _events = fold(earlier, tick(earlier.now_ns + 10**9))
assert later.observers["node1"].traffic.topics[Topic.COMPACTIONS].count == 0
"""


def edit(path: Path, old: str, new: str) -> None:
    text = path.read_text("utf-8")
    assert text.count(old) == 1
    path.write_text(text.replace(old, new), "utf-8")


@pytest.mark.slow
def test_declared_type_is_decoded_listed_subscribed_and_switched_off(tmp_path: Path, live: FakeCluster) -> None:
    protocol = shutil.copytree(ROOT / "server/helios_protocol", tmp_path / "helios_protocol")
    edit(protocol / "messages.py", "\nclass DecodedFrame(", f"{BODY}\nclass DecodedFrame(")
    edit(protocol / "topics.py", "\n\nALL_TOPICS", '\n    COMPACTIONS = "compactions"\n\nALL_TOPICS')
    edit(protocol / "message_types.py", "\n_MESSAGES: Final = (\n", DECLARATION)
    (tmp_path / "checkpoint").write_bytes(store(live.monitor.state))
    environment = os.environ | {"PYTHONPATH": str(ROOT), "QT_QPA_PLATFORM": "offscreen"}
    # With -c, the working directory comes first in the path, and so the copy is imported.
    subprocess.run([sys.executable, "-c", USE, "checkpoint"], cwd=tmp_path, env=environment, check=True)
