"""Production environments are highlighted, and the environment label is legible on any custom colour."""

from hypothesis import given
from hypothesis import strategies as st
from PySide6.QtGui import QColor

from helios_desktop.qt.widgets.painting import environment_colours, is_production
from tests.qt.style.contrast import contrast


def test_production_prefix_is_case_insensitive() -> None:
    assert list(filter(is_production, ("PROD", "production", "preprod", "Staging"))) == ["PROD", "production"]


@given(st.integers(0, 0xFFFFFF))
def test_label_is_legible_on_any_colour(number: int) -> None:
    ground, ink = environment_colours(f"#{number:06x}")
    assert ground == QColor(f"#{number:06x}")
    assert contrast(ground, ink) >= 4.5
