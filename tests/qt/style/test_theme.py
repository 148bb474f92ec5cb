"""Both themes have enough contrast, and the fonts have every glyph."""

from pathlib import Path

import pytest
from PySide6.QtGui import QFontDatabase, QRawFont
from PySide6.QtWidgets import QApplication, QFileDialog, QLabel, QToolButton, QWidget
from pytestqt.qtbot import QtBot

from helios_desktop.qt.style.theme import DARK, LEVEL_GLYPHS, LIGHT, Theme, apply_colours, apply_style_sheet, ui_font
from tests.qt.style.contrast import contrast
from tests.support.qt import user


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
def test_text_and_symbols_stand_out_from_every_background(theme: Theme) -> None:
    texts = (
        theme.text,
        theme.text_secondary,
        theme.text_tertiary,
        theme.accent,
        theme.warning_text,
        theme.critical_text,
    )
    for ground in (theme.background, theme.surface):
        for colour in texts:
            assert contrast(colour, ground) >= 4.4, (colour.name(), ground.name())
        for symbol in (theme.warning, theme.critical):
            assert contrast(symbol, ground) >= 3.0, (symbol.name(), ground.name())


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
def test_data_stands_out_more_than_frames(theme: Theme) -> None:
    assert contrast(theme.text, theme.background) > 12
    assert contrast(theme.hairline, theme.background) < 2


def test_application_has_an_icon(qapp: QApplication) -> None:
    apply_colours(qapp, DARK)
    picture = qapp.windowIcon().pixmap(64, 64).toImage()
    assert {picture.pixelColor(32, 20).name(), picture.pixelColor(52, 32).name()} == {"#f2b632", "#16202c"}


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
def test_theme_is_applied_to_the_application(qapp: QApplication, qtbot: QtBot, theme: Theme) -> None:
    label = QLabel("node3")
    qtbot.addWidget(label)
    apply_colours(qapp, theme)
    label.ensurePolished()
    qtbot.waitUntil(lambda: label.palette().windowText().color() == theme.text)


@pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)
def test_arrows_of_the_file_dialog_stand_out(qapp: QApplication, qtbot: QtBot, theme: Theme, tmp_path: Path) -> None:
    window = QWidget()
    qtbot.addWidget(window)
    apply_colours(qapp, theme)
    apply_style_sheet(window, theme)
    (tmp_path / "inner").mkdir()
    dialog = QFileDialog(window, directory=str(tmp_path / "inner"))
    dialog.show()
    for name in ("toParentButton", "backButton", "forwardButton"):  # each click enables the next one
        (button,) = dialog.findChildren(QToolButton, name)
        picture = button.grab(button.rect().adjusted(5, 5, -5, -5)).toImage()
        pixels = [picture.pixelColor(x, y) for x in range(picture.width()) for y in range(picture.height())]
        assert max(contrast(pixel, pixels[0]) for pixel in pixels) >= 3, name
        user.click(button)
    assert Path(dialog.directory().path()) == tmp_path


def test_bundled_fonts_have_all_health_glyphs(qapp: QApplication) -> None:
    faces = [QRawFont.fromFont(QFontDatabase.font(family, "", 10)) for family in ("Inter", "JetBrains Mono")]
    for glyph in (*LEVEL_GLYPHS.values(), "✓", "…"):
        assert any(face.supportsCharacter(ord(glyph)) for face in faces), glyph


def test_digits_have_one_width(qapp: QApplication, qtbot: QtBot) -> None:
    label = QLabel()
    qtbot.addWidget(label)
    label.setFont(ui_font())
    assert len({label.fontMetrics().horizontalAdvance(digit * 20) for digit in "0123456789"}) == 1
