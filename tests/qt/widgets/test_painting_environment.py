"""Production looks different, and the word that says so can be read on whatever colour the user gives it."""

from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtGui import QColor

from helios_desktop.qt.widgets.painting import environment_colours, is_production
from tests.qt.style.contrast import contrast


def test_production_is_known_by_its_prefix_in_any_case() -> None:
    assert list(filter(is_production, ("PROD", "production", "preprod", "Staging"))) == ["PROD", "production"]


@given(st.integers(0, 0xFFFFFF))
def test_the_word_can_be_read_on_any_colour_of_the_users(number: int) -> None:
    ground, ink = environment_colours(f"#{number:06x}")
    assert ground == QColor(f"#{number:06x}")
    assert contrast(ground, ink) >= 4.5
