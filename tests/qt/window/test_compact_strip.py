"""The strip above all windows: it says what is, and says when that is old."""

from collections.abc import Iterator

import pytest
from PySide6.QtCore import QSize, Qt
from PySide6.QtGui import QScreen
from PySide6.QtTest import QTest
from PySide6.QtWidgets import QApplication, QWidget

from helios_desktop.core.model.observation import Phase
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.compact_strip import CompactStrip
from tests.qt.scene import Story

pytestmark = pytest.mark.qt_log_ignore("propagateSizeHints", extend=True)


@pytest.fixture
def strip(qapp: QApplication, live: Story) -> Iterator[CompactStrip]:
    """Give a strip on a cluster that is well."""
    window = QWidget()
    made = CompactStrip(DARK, window)
    made.show_monitor(live.monitor)
    made.show()
    yield made
    made.pacer.stop()
    window.close()
    window.deleteLater()


def test_it_says_verdict_leader_latency_and_age(strip: CompactStrip, live: Story) -> None:
    stats = {"count": 9, "avg_value_ms": 1, "min_value_ms": 1, "max_value_ms": 4, "p99_value_ms": 3.5}
    live.now_s += 2
    live.frame("node1", "latency", {"aggregated": {"append_entries": stats}})
    strip.refresh()
    assert strip.verdict.text() == "Demo: Healthy"
    assert strip.leader.text().startswith("★ Leader node1 · term 4")
    assert strip.latency.text() == "p99 3.50\N{NO-BREAK SPACE}ms"
    assert strip.age.text() == "0 s ago"
    assert strip.windowFlags() & Qt.WindowType.WindowStaysOnTopHint


def test_what_is_old_does_not_look_live(strip: CompactStrip, live: Story) -> None:
    live.now_s += 60
    strip.refresh()
    assert strip.age.text() == "1 min ago"
    assert "healthy" not in strip.verdict.text()
    assert strip.latency.text() == "p99 —"
    assert strip.leader.palette().windowText().color() == DARK.text_tertiary


def test_strip_with_long_names_fits_on_the_screen(strip: CompactStrip, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(QScreen, "availableSize", lambda _screen: QSize(800, 600))
    story = Story(name="Payments ledger, European region, second availability zone")
    leader = "raft-1-of-the-ledger-in-the-second-availability-zone"
    story.phase(leader, Phase.SYNCING)
    story.phase(leader, Phase.LIVE)
    story.status(leader, leader=leader, term=12_345_678_901)
    strip.show_monitor(story.monitor)
    QApplication.processEvents()
    assert strip.width() == 800
    assert strip.age.geometry().right() < strip.width()
    assert not (strip.leader.is_cut and leader not in strip.leader.toolTip())


def test_enter_leads_to_the_window_and_escape_closes(strip: CompactStrip) -> None:
    opened: list[bool] = []
    strip.opened.connect(lambda: opened.append(True))
    QTest.keyClick(strip, Qt.Key.Key_Return)
    # To the window: given to the widget, Qt takes the button as held for ever after.
    QTest.mouseDClick(strip.windowHandle(), Qt.MouseButton.LeftButton, pos=strip.rect().center())
    assert len(opened) == 2
    QTest.keyClick(strip, Qt.Key.Key_Escape)
    assert not strip.isVisible()


def test_strip_begins_at_the_top_right_and_stays_where_it_was_put(strip: CompactStrip) -> None:
    room = strip.screen().availableGeometry()
    assert room.right() - strip.geometry().right() < 20
    assert strip.y() - room.top() < 20
    strip.move(100, 200)
    strip.hide()
    strip.show()
    assert (strip.x(), strip.y()) == (100, 200)
