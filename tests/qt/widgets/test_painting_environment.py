"""Production looks different, and the word that says so can be read on whatever colour the user gives it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtGui import QColor

from helios_desktop.qt.style.theme import DARK, LIGHT, Theme
from helios_desktop.qt.widgets.painting import environment_colours
from tests.qt.style.contrast import contrast

THEMES = pytest.mark.parametrize("theme", [DARK, LIGHT], ids=lambda theme: theme.name)


@THEMES
def test_each_environment_has_a_colour_of_its_own_that_no_state_has(theme: Theme) -> None:
    grounds = {environment_colours(theme, word)[0].name() for word in ("PROD", "STAGE", "DEV", "DEMO", "mine")}
    assert len(grounds) == 5
    assert not grounds & {
        colour.name() for colour in (theme.text_secondary, theme.warning, theme.critical, theme.warning)
    }


@THEMES
def test_words_are_known_by_their_beginning_in_any_case(theme: Theme) -> None:
    assert environment_colours(theme, "production") == environment_colours(theme, "PROD")
    assert (
        environment_colours(theme, "preprod")
        == environment_colours(theme, "Staging")
        != environment_colours(theme, "PROD")
    )


@THEMES
def test_the_word_can_be_read_and_stands_out_from_the_panel(theme: Theme) -> None:
    for word in ("PROD", "STAGE", "DEV", "DEMO"):
        ground, ink = environment_colours(theme, word)
        assert contrast(ground, ink) >= 4.5
        assert contrast(ground, theme.background) >= 3


@given(st.integers(0, 0xFFFFFF))
def test_the_word_can_be_read_on_any_colour_of_the_users(number: int) -> None:
    ground, ink = environment_colours(DARK, "PROD", f"#{number:06x}")
    assert ground == QColor(f"#{number:06x}")
    assert contrast(ground, ink) >= 4.5
