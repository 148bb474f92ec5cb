"""The flags on the time axis."""

import pytest
from PySide6.QtCore import QRectF

from helios_desktop.core.graphs.time_axis import TimeScale
from helios_desktop.qt.graphs.time_labels import time_flags
from helios_desktop.qt.style.theme import DARK
from tests.qt.graphs.sheet import WIDTH
from tests.support.fakes import NS, FakeCluster, view_of

pytestmark = pytest.mark.usefixtures("qapp")
AREA = QRectF(0, 24, WIDTH, 30)


def test_selected_time_has_its_own_flag_while_it_is_in_view(live: FakeCluster) -> None:
    view = view_of(live)
    scale = TimeScale(live.now_ns - WIDTH * NS, live.now_ns, WIDTH)
    view.navigator.select_time(scale.at(400))
    now, selected = time_flags(view, scale, AREA, 11, scale.at(400), is_following=True)
    assert now.text == "now"
    assert selected.text == "22:03:20"
    assert selected.fill == DARK.accent_fill
    assert [now.place.right(), selected.place.center().x()] == pytest.approx([WIDTH, 400])
    assert AREA.contains(selected.place)
    view.navigator.select_time(scale.since_ns - NS)
    assert not time_flags(view, scale, AREA, 11, None, is_following=False)
    days = scale._replace(since_ns=live.now_ns - 2 * 86_400 * NS)
    assert "14" in time_flags(view, days, AREA, 11, None, is_following=False)[0].text
