"""Patches for PySide6 and Qt: garbage collection, style sheets and rich text."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from PySide6.QtCore import (
    QTimer,
)
from PySide6.QtGui import QTextBlockFormat, QTextCursor, QTextDocument
from PySide6.QtWidgets import QWidget

_GC_BUSY_MS: Final = 200
"""Delay before checking the garbage collection thresholds again, if the last check triggered a collection."""
_GC_IDLE_MS: Final = 1_000
"""Delay before checking the garbage collection thresholds again, if the last check triggered no collection."""
_GROWTH: Final = 1.25
"""Factor by which the object count must grow before another full collection runs.

Full collections are slow, so CPython limits them in the same way.
"""


@contextmanager
def gc_in_this_thread() -> Iterator[None]:
    """Restrict garbage collection to the current thread for the duration of the `with` block.

    A `GcScheduler` replaces automatic collection, so Qt's event loop must run in this thread.

    Automatic collection can run in any thread that allocates memory. Destroying a Qt object in the wrong thread crashes
    the process, because its timers stay registered in the owning thread (Qt, "Threads and QObjects").
    """
    # WORKAROUND(PySide6 6.12): it destroys a Qt object in whichever thread collects it.
    # Remove this, and `GcScheduler`, when PySide6 leaves that to the object's own thread.
    was_enabled = gc.isenabled()
    gc.disable()
    scheduler = GcScheduler()
    try:
        yield
    finally:
        scheduler.stop()
        if was_enabled:
            gc.enable()


class GcScheduler:
    """Scheduler that runs garbage collection from a Qt timer in the current thread until `stop` is called.

    Call `gc.disable()` first, so that no other thread collects Qt objects.
    """

    def __init__(self) -> None:
        self._survivors = len(gc.get_objects())
        self._timer = QTimer(interval=_GC_BUSY_MS)
        self._timer.timeout.connect(self._on_timer)
        self._timer.start()

    def stop(self) -> None:
        """Stop collecting. Call it once, before automatic garbage collection is enabled again.

        The order matters because Qt holds a lock while it disconnects the timer. If an automatic collection destroyed a
        widget at that moment, the thread would deadlock.
        """
        self._timer.timeout.disconnect()
        del self._timer

    def _on_timer(self) -> None:
        self._timer.setInterval(_GC_BUSY_MS if self.collect_due() else _GC_IDLE_MS)

    def collect_due(self) -> bool:
        """Run a garbage collection if Python's thresholds are exceeded, and return whether a collection ran."""
        counts = gc.get_count()
        thresholds = gc.get_threshold()
        if counts[0] <= thresholds[0]:
            return False
        if counts[1] <= thresholds[1]:
            gc.collect(0)
        elif counts[2] <= thresholds[2] or len(gc.get_objects()) < _GROWTH * self._survivors:
            gc.collect(1)
        else:
            gc.collect(2)
            self._survivors = len(gc.get_objects())
        return True


def repolish(widget: QWidget) -> None:
    """Reapply the style sheet to `widget` and its children after a dynamic property has changed."""
    # WORKAROUND(PySide6 6.12): Qt does not apply the style sheet again when a property changes.
    # Remove it when Qt does.
    for part in (widget, *filter(widget.isAncestorOf, widget.findChildren(QWidget))):  # not its popups
        part.style().polish(part)
    QWidget.update(widget)


def collapse_empty_blocks(document: QTextDocument) -> None:
    """Collapse the empty lines that Qt adds after each table."""
    # WORKAROUND(PySide6 6.12): the HTML has no such lines. Remove this function when Qt no longer adds them.
    flat = QTextBlockFormat()
    flat.setLineHeight(1, QTextBlockFormat.LineHeightTypes.FixedHeight.value)
    block = document.begin()
    while block.isValid():
        if not block.text() and QTextCursor(block).currentTable() is None:
            QTextCursor(block).mergeBlockFormat(flat)
        block = block.next()
