"""Cyclic garbage is collected only in the GUI thread."""

import gc
import threading
import weakref

import pytest
from PySide6.QtCore import QObject
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.compat.pyside import gc_in_this_thread
from tests.support.waiting import until


class ReferenceCycle(QObject):
    """An object that only the collector can free."""

    def __init__(self) -> None:
        super().__init__()
        self.itself = self


def allocate(allocations: list[list[int]], count: int) -> None:
    """Allocate objects to trigger automatic garbage collection repeatedly."""
    allocations += [[number] for number in range(count)]


@pytest.mark.slow
async def test_garbage_is_collected_only_in_the_main_thread(qapp: QApplication) -> None:
    freed_in: list[int] = []
    with gc_in_this_thread():
        ring = ReferenceCycle()
        weakref.finalize(ring, lambda: freed_in.append(threading.get_ident()))
        del ring
        busy = threading.Thread(target=allocate, args=([], 200_000))
        busy.start()
        busy.join()
        assert freed_in == []
        allocations: list[list[int]] = []

        def is_freed() -> bool:
            allocate(allocations, 1_000)
            return bool(freed_in)

        await until(is_freed)
    assert freed_in == [threading.get_ident()]


async def test_automatic_garbage_collection_is_restored(qapp: QApplication) -> None:
    gc.enable()
    with gc_in_this_thread():
        assert not gc.isenabled()
    assert gc.isenabled()
    gc.disable()
    with gc_in_this_thread():
        assert not gc.isenabled()
    assert not gc.isenabled()
