"""The file of the saved filters: edited by people and by the program, and with mistakes."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from helios_desktop.core.config.filters import FILE, FiltersError, SavedFilters
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.event_types import Severity

FULL = EventFilter(
    types=frozenset({"leader_change", "term_change"}),
    hidden_types=frozenset({"pong"}),
    text="node3 leads",
    severities=frozenset({Severity.NOTICE, Severity.CRITICAL}),
    nodes=frozenset({"node1", ""}),
    hidden_nodes=frozenset({"node2"}),
    observers=frozenset({"gw1:80"}),
    hidden_observers=frozenset({"gw2:80"}),
    pattern="term [0-9]+",
    since_ns=1_700_000_000_000_000_000,
    until_ns=1_700_000_001_000_000_000,
)


@pytest.fixture
def saved(tmp_path: Path) -> SavedFilters:
    return SavedFilters(tmp_path)


def test_saved_filters_are_read_back_in_order(saved: SavedFilters) -> None:
    assert dict(saved.list()) == {}
    saved.save("Elections, “all”", FULL)
    saved.save("b.c [d]", EventFilter())
    assert list(saved.list().items()) == [("Elections, “all”", FULL), ("b.c [d]", EventFilter())]


def test_a_saved_filter_can_be_replaced_and_removed(saved: SavedFilters) -> None:
    saved.save("a", FULL)
    saved.save("b", FULL)
    saved.save("a", EventFilter(text="other"))
    assert saved.list()["a"] == EventFilter(text="other")
    saved.remove("a")
    saved.remove("never there")
    assert dict(saved.list()) == {"b": FULL}


def test_saving_keeps_comments_and_formatting(saved: SavedFilters) -> None:
    saved.path.write_text('# mine\n[filters.errors]\ntypes = ["error"] # only these\n')
    saved.save("other", EventFilter(text="x"))
    text = saved.path.read_text()
    assert "# mine" in text
    assert 'types = ["error"] # only these' in text
    assert saved.list()["errors"] == EventFilter(types=frozenset({"error"}))


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("[filters.a\n", "line 1: Expected ']'"),
        ("\n[filters.a]\nsince_ns = " + "9" * 5_000, "line 3: a number is too long"),
        ("[filters.a]\ntypo = 1\n", "typo"),
        (
            '[filters.a]\nseverities = ["worst"]\n',
            "unknown severity “worst”; known severities: info, notice, warning, critical",
        ),
        ('[filters.a]\npattern = "("\n', "is not a valid regular expression"),
        ("filters = 3\n", "Expected `object`"),
        ("other = 3\n", "other"),
    ],
)
def test_a_mistake_is_reported_and_the_file_is_not_changed(saved: SavedFilters, text: str, said: str) -> None:
    saved.path.write_text(text)
    with pytest.raises(FiltersError) as caught:
        saved.list()
    assert said in str(caught.value)
    assert str(caught.value).startswith(str(saved.path))
    assert str(caught.value).endswith("Fix it in an editor; the file was not changed.")
    if "severities" not in text and "pattern" not in text:
        with pytest.raises(FiltersError):
            saved.save("b", FULL)
    assert saved.path.read_text() == text


def test_severity_names_of_version_0_1_are_read(saved: SavedFilters) -> None:
    saved.path.write_text('[filters.a]\nseverities = ["problem"]\n')
    assert saved.list()["a"].severities == frozenset({Severity.CRITICAL})


def test_invalid_utf_8_is_reported(saved: SavedFilters) -> None:
    saved.path.write_bytes(b"# \xff\n")
    with pytest.raises(FiltersError, match="this is not UTF-8"):
        saved.list()


def test_a_write_error_is_reported_and_leaves_no_file(tmp_path: Path) -> None:
    (tmp_path / "taken").write_text("a file, no folder")
    with pytest.raises(FiltersError, match="Cannot"):
        SavedFilters(tmp_path / "taken").save("a", FULL)
    assert [one.name for one in tmp_path.iterdir()] == ["taken"]
    assert FILE == "filters.toml"


def test_concurrent_saves_lose_no_filter(tmp_path: Path) -> None:
    def save(program: str) -> None:
        for number in range(8):
            SavedFilters(tmp_path).save(f"{program}{number}", FULL)

    with ThreadPoolExecutor() as programs:
        list(programs.map(save, ("a", "b")))
    assert len(SavedFilters(tmp_path).list()) == 16
