"""Take a screenshot of each panel in each state and theme, and collect its defects."""

import re
from collections.abc import AsyncIterator, Iterable
from pathlib import Path

from msgspec import Struct
from PySide6.QtGui import QPainter, QPixmap
from PySide6.QtWidgets import QApplication

from helios_desktop.qt.style.theme import DARK, LIGHT, Theme
from tests.tools.gallery.access import disordered, nameless, unreachable
from tests.tools.gallery.contrast import faint
from tests.tools.gallery.painted import listening
from tests.tools.gallery.panels import SHOWN, Panel
from tests.tools.gallery.stage import Stage, staged
from tests.tools.gallery.states import STATES
from tests.tools.gallery.structure import faults

THEMES = (DARK, LIGHT)


class Picture(Struct, frozen=True):
    """A screenshot, with any defect messages in `faults`. `file` is "" if no folder was given."""

    group: str
    panel: str
    state: str
    theme: str
    scale: float
    file: str
    width: int
    faults: tuple[str, ...]


async def take(
    app: QApplication,
    folder: Path | None,
    states: Iterable[str] = STATES,
    themes: Iterable[Theme] = THEMES,
    panels: Iterable[Panel] = SHOWN,
) -> AsyncIterator[Picture]:
    """Yield each screenshot as it is taken, skipping panels that are hidden in a state."""
    panels = tuple(panels)
    for state in states:
        first, *others = themes
        async with staged(app, STATES[state], first) as stage:
            for theme in (first, *others):
                if theme is not first:
                    stage.looks.choose(theme.name)
                    await stage.settle()
                for panel in panels:
                    if state in panel.states and (picture := await _take_one(stage, panel, state, theme, folder)):
                        yield picture


async def _take_one(stage: Stage, panel: Panel, state: str, theme: Theme, folder: Path | None) -> Picture | None:
    widget = await panel.find(stage)
    await stage.settle()
    try:
        if not widget.isVisible():
            return None
        with listening(widget) as texts:
            pixmap = widget.grab()
        _put_on_background(pixmap, theme)
        scale = widget.devicePixelRatio()
        problems = faults(widget, texts) + nameless(widget) + unreachable(widget) + disordered(widget)
        if scale > 1:  # else lines are thinner than a pixel, and their colour is never whole
            problems += faint(pixmap.toImage(), widget, texts)
        name = ""
        if folder is not None:
            name = re.sub(r"\W+", "-", f"{panel.title} {state} {theme.name} {scale:g}".lower()) + ".png"
            pixmap.save(str(folder / name), quality=_QUICKLY)
        return Picture(panel.group, panel.title, state, theme.name, scale, name, widget.width(), tuple(problems))
    finally:
        await stage.put_away(widget)


def _put_on_background(pixmap: QPixmap, theme: Theme) -> None:
    """Fill transparent areas with the window background, so that contrast is not measured against black."""
    with QPainter(pixmap) as painter:
        painter.setCompositionMode(QPainter.CompositionMode.CompositionMode_DestinationOver)
        painter.fillRect(pixmap.rect(), theme.background)


_QUICKLY = 70
"""PNG quality setting. The format is lossless, so this only controls the compression level."""
