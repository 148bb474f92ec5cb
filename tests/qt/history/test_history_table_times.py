"""The tables of the history name their time zone, and their tool tips are exact to the nanosecond."""

import re
from typing import Final

import pytest
from PySide6.QtCore import Qt

from helios_desktop.core.journal.notes import Note
from helios_desktop.core.model.formatting import TimeStyle, date_time_text, zone_label
from helios_desktop.qt.history.history_table import HistoryColumn, HistoryModel, HistoryRow
from helios_desktop.qt.history.notes_dialog import NotesModel

AT_NS: Final = 1_700_000_000_123_456_789
EXACT: Final = re.compile(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d{9} UTC")
STYLES: Final = pytest.mark.parametrize("style", TimeStyle, ids=lambda style: style.value)


@STYLES
def test_tables_name_the_time_zone_and_have_exact_tool_tips(style: TimeStyle) -> None:
    notes, spans = NotesModel(), HistoryModel()
    notes.show([Note(1, AT_NS, None, None, "x", AT_NS)], {}, style)
    spans.show([HistoryRow(AT_NS, AT_NS + 1, "node1 leads", 0)], style)
    for model, columns in ((notes, (0,)), (spans, (HistoryColumn.SINCE, HistoryColumn.UNTIL))):
        assert "UTC" in model.headerData(0, Qt.Orientation.Horizontal)
        for column in columns:
            assert EXACT.match(model.data(model.index(0, column), Qt.ItemDataRole.ToolTipRole))
    assert "123456789" in str(notes.data(notes.index(0, 0), Qt.ItemDataRole.ToolTipRole))


@STYLES
def test_fixed_time_is_never_shown_as_an_age(style: TimeStyle) -> None:
    text = date_time_text(AT_NS, style, with_zone=True)
    assert re.fullmatch(r"2023-11-1\d \d\d:\d\d:20 UTC([+-]\d\d:\d\d)?", text)
    assert text.endswith(zone_label(TimeStyle.UTC if style is TimeStyle.UTC else TimeStyle.LOCAL, AT_NS))
