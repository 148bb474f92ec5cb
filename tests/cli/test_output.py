"""Command output respects the stream encoding, and numbers use ordinary spaces so that `grep "2.0 s"` works."""

import io
import json
from typing import Any

import pytest

from helios_desktop.cli.event_format import line_formatter
from helios_desktop.cli.output import json_text, write_all
from helios_desktop.core.journal.events import plain_event
from helios_desktop.core.system.terminal import EscapingStream
from helios_desktop.core.text.formatting import duration_text, latency_text, signed_text
from helios_protocol.timestamps import NS
from tests.support.journals import frame


def printed(line: str, encoding: str = "utf-8") -> str:
    buffer = io.BytesIO()
    stream: Any = EscapingStream(io.TextIOWrapper(buffer, encoding, newline="\n"))
    write_all(stream, [line])
    return buffer.getvalue().decode(encoding)


@pytest.mark.parametrize(("encoding", "expected"), [("utf-8", "2.0 s, -820 µs\n"), ("ascii", "2.0 s, -820 us\n")])
def test_numbers_have_ordinary_spaces(encoding: str, expected: str) -> None:
    assert printed(f"{duration_text(2 * NS)}, {signed_text(latency_text, -0.82)}", encoding) == expected


def test_json_is_ascii_without_utf_8() -> None:
    line = json_text({"a": "→😀"}, io.TextIOWrapper(io.BytesIO(), "ascii"))
    assert line.isascii()
    assert json.loads(line) == {"a": "→😀"}


def test_json_keeps_the_data_of_a_server() -> None:
    error = "5\xa0s, \N{MINUS SIGN}3"
    event = plain_event(frame(0, {"type": "error", "data": {"error": error}}), "")
    record = json.loads(printed(line_formatter(io.StringIO(), as_json=True, colour=False)(event)))
    assert record["data"]["error"] == error
    assert error in record["summary"]


@pytest.mark.parametrize("encoding", ["ascii", "utf-8"])
def test_json_has_no_typographic_spaces(encoding: str) -> None:
    stream = io.TextIOWrapper(io.BytesIO(), encoding)
    assert json.loads(json_text("5\xa0ms", stream)) == "5 ms"
    assert json.loads(json_text("5\xa0ms", stream, is_verbatim=True)) == "5\xa0ms"
