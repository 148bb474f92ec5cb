"""The pictures of the docs are created by one command, and are the same each time."""

import hashlib
from dataclasses import replace
from pathlib import Path

import pytest
from PySide6.QtGui import QImage
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.style.theme import LIGHT
from tests.tools import pictures

pytestmark = pytest.mark.slow


async def test_a_picture_shows_the_whole_window_and_is_the_same_each_time(qapp: QApplication, tmp_path: Path) -> None:
    picture = replace(pictures.PICTURES["real-follower"], take=pictures.whole)
    first, again, light = (tmp_path / f"{name}.png" for name in ("first", "again", "light"))
    await pictures.draw(qapp, picture, first)
    await pictures.draw(qapp, picture, again)
    await pictures.draw(qapp, replace(picture, theme=LIGHT), light)
    assert (QImage(str(first)).width(), QImage(str(first)).height()) == pictures.SIZE_PX
    assert _digest(first) == _digest(again) != _digest(light)
    assert first.stat().st_size < 100_000


def test_picture_of_a_follower_shows_no_leader() -> None:
    assert pictures.follower().monitor.state.health.leader is None


def _digest(path: Path) -> str:
    return hashlib.sha256(path.read_bytes()).hexdigest()
