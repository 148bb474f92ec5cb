"""Checks for `doctor` whether Qt can draw. Call it in a separate process, because Qt can abort it."""

import pyqtgraph  # noqa: F401 - the window needs it
import qasync  # noqa: F401 - the window needs it
from PySide6.QtCore import qVersion
from PySide6.QtWidgets import QApplication, QLabel

from helios_desktop.core.system.version import PROGRAM
from helios_desktop.qt.style.theme import load_fonts


def probe() -> dict[str, object]:
    """Return Qt's version, its platform, the screens, why the fonts cannot be loaded, and whether text is drawn."""
    app = QApplication([PROGRAM])
    font_problem = ""
    try:
        load_fonts()
    except RuntimeError as error:
        font_problem = str(error)
    # White text on black: if all pixels have one colour, nothing was drawn.
    label = QLabel("█")
    label.setStyleSheet("color: white; background: black")
    picture = label.grab().toImage()
    middle = picture.height() // 2
    return {
        "qt": qVersion(),
        "platform": app.platformName(),
        "screens": [
            {"width": screen.size().width(), "height": screen.size().height(), "scale": screen.devicePixelRatio()}
            for screen in app.screens()
        ],
        "font_problem": font_problem,
        "draws": len({picture.pixel(x, middle) for x in range(picture.width())}) > 1,
    }
