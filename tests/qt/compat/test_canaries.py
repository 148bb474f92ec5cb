"""Check that the unpatched libraries still need the patches in `qt/compat/`.

A failure after a library update is good news: raise the minimum version, then delete the named patch and its canary.
"""

import subprocess
import sys
from typing import Any
from unittest.mock import MagicMock

import pyqtgraph as pg
import pytest
import qasync
from PySide6.QtGui import QPicture, QTextDocument
from PySide6.QtWidgets import QLabel

pytestmark = pytest.mark.usefixtures("qapp")


@pytest.mark.slow
def test_shiboken_replaces_import() -> None:
    code = "original = __import__; import PySide6.QtCore; print(__import__ is original)"
    output = subprocess.check_output([sys.executable, "-c", code], text=True)
    assert output == "False\n", "remove import_qt_without_hook"


def test_qt_ignores_property_change() -> None:
    label = QLabel()
    label.setStyleSheet('QLabel[kind="title"] { font-weight: bold }')
    label.ensurePolished()

    label.setProperty("kind", "title")
    label.ensurePolished()
    assert not label.font().bold(), "remove repolish"

    label.style().polish(label)
    assert label.font().bold()


def test_qt_adds_block_after_table() -> None:
    document = QTextDocument()
    document.setHtml("<table><tr><td>cell</td></tr></table>")
    assert document.lastBlock().text() == "", "remove collapse_empty_blocks"


def test_qasync_starts_timer_per_callback() -> None:
    loop = MagicMock()
    qasync.QEventLoop.call_soon(loop, print)
    assert loop.call_later.called, "remove QtEventLoop.call_soon if tests/qt/test_loop.py passes without it"


def test_qasync_rounds_delay_down() -> None:
    timer = MagicMock()
    qasync._SimpleTimer.add_callback(timer, MagicMock(), delay=0.0019)
    assert timer.startTimer.call_args.args[0] == 1, "remove the rounding in QtEventLoop.call_later"


def test_pyqtgraph_hides_layout_method() -> None:
    items = (pg.PlotItem(), pg.GraphicsLayout())
    assert not all(callable(item.layout) for item in items), "remove item_layout"


def test_pyqtgraph_keeps_axis_cache() -> None:
    axis: Any = pg.AxisItem("bottom")
    assert hasattr(axis, "picture"), "invalidate_axis no longer clears the cache"

    axis.picture = QPicture()
    axis.update()
    assert axis.picture is not None, "remove invalidate_axis"
