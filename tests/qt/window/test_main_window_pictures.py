"""The documentation screenshots are reproducible."""

import hashlib
from dataclasses import replace
from pathlib import Path

import pytest
from PySide6.QtGui import QImage
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.style.theme import LIGHT
from tests.tools import pictures

pytestmark = pytest.mark.slow


async def test_screenshot_is_complete_and_reproducible(qapp: QApplication, tmp_path: Path) -> None:
    picture = replace(pictures.PICTURES["real-follower"], take=pictures.whole)
    first, second, light = (tmp_path / f"{name}.png" for name in ("first", "again", "light"))
    await pictures.draw(qapp, picture, first)
    await pictures.draw(qapp, picture, second)
    await pictures.draw(qapp, replace(picture, theme=LIGHT), light)
    assert (QImage(str(first)).width(), QImage(str(first)).height()) == pictures.SIZE_PX
    assert _digest(first) == _digest(second) != _digest(light)
    assert first.stat().st_size < 100_000


def test_follower_screenshot_shows_no_leader() -> None:
    assert pictures.follower().monitor.state.health.leader is None


def _digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()
