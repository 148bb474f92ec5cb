"""Tests that reports escape untrusted text from gateways, users and files."""

import re
import tempfile
from functools import cache
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from helios_desktop.core.export.report import visible
from helios_desktop.core.journal.appender import add_note
from helios_desktop.core.journal.notes import Note
from tests.support.examples import examples
from tests.support.reducer_driver import NS, START_S, THREE, ReducerDriver
from tests.support.reports import Element, record, report

MARKUP = (
    "<script>alert(1)</script>",
    '"><img src=x onerror=alert(1)>',
    "' onload='alert(1)",
    "</title></style></svg></pre><svg/onload=alert(1)>",
    "<!-- ",
    "]]>",
    "{{ 7 * 7 }}{% include 'x' %}",
    "&lt;b&gt;&amp;#60;",
    "javascript:alert(1)",
    "\u202egnp.exe\u2066",
    "a\x00b\x1b[31m\x9b",
    "\ufeff\uffff",
    "x" * 5_000,
)
hostile = st.lists(st.one_of(st.sampled_from(MARKUP), st.text(max_size=20)), min_size=1, max_size=3).map("".join)
_CANNOT_BE_SEEN = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff\uffff]")


def report_with_text(text: str) -> tuple[Element, str]:
    """Return the parsed report and its HTML source for a cluster with `text` in every field."""
    with tempfile.TemporaryDirectory() as folder:
        driver = ReducerDriver(text, *THREE)
        driver.beat()
        for leader, term in (("node1", 1), (text, 2)):
            driver.status(text, "Leader", term, 100, leader, (text, *THREE), node=text)
            driver.frame(text, "latency", {"peers": {text: {"peer_id": text, "reachable": False}}})
            driver.frame("node1", text, text)
            driver.text("node1", text)
            driver.frame("node1", "error", text)
            driver.frame("node1", "state_change", {"old_state": text, "new_state": text, "term": term})
            driver.frame("node1", "peer_change", {"event_type": text, "peer_id": text, "peer_address": text})
            driver.wait(20)
        metadata = {"cluster": text, "environment": text, "sources": text}
        path = record(Path(folder) / "hostile.helios", driver.observations, about=metadata)
        add_note(path, Note(1, START_S * NS, None, None, text, START_S * NS))
        return report(path), path.with_suffix(".html").read_text(encoding="utf-8")


def shapes(page: Element) -> set[tuple[str, frozenset[str]]]:
    """Return the tag and attribute names of every element."""
    return {(element.tag, frozenset(element.attributes)) for element in page.all()}


@cache
def harmless_shapes() -> set[tuple[str, frozenset[str]]]:
    return shapes(report_with_text("harmless")[0])


@pytest.mark.slow
@examples(8)
@given(hostile)
@example(MARKUP[0])
@example(MARKUP[1])
@example(MARKUP[3])
@example(MARKUP[9])
@example(MARKUP[10])
def test_text_never_becomes_markup(text: str) -> None:
    page, source = report_with_text(text)
    # Long names leave no room for some labels, so there can be fewer elements.
    assert shapes(page) <= harmless_shapes() | {("h1", frozenset()), ("p", frozenset({"class"}))}
    assert _CANNOT_BE_SEEN.search(source) is None
    visible_text = " ".join(str(visible(text)).split())
    assert visible_text[:200] in page.one("p", class_="top").text or not visible_text


def test_invisible_characters_are_escaped() -> None:
    assert visible("a\x00b\u202ec\td\n") == "a\\u0000b\\u202ec\td\n"
    assert visible(7) == 7
