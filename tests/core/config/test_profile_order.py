"""Order and groups of the saved clusters in the file, with the comments that people wrote, and undo."""

import random
from collections.abc import Iterable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from helios_desktop.core.config.saved_clusters import (
    Profile,
    ProfileError,
    Profiles,
    Row,
    grouped,
    moved,
    profiles_of,
    rows_of,
    step,
)
from helios_desktop.core.config.text_file import with_tables

THREE = """\
# All of them.

# The one that matters.
[profiles.prod]  # since 2021
name = "Production"
addresses = [
    "https://a.example.com:8443",
]
# its user is shared
username = "ops"

[profiles.stage]
name = "Staging"
addresses = ["https://s.example.com"]

# mine
[profiles.dev]
name = "Dev"
addresses = ["localhost:8080"]"""


def write(folder: Path, text: str) -> Profiles:
    (folder / "profiles.toml").write_text(text, "utf-8", newline="")
    return Profiles(folder)


def names(profiles: Profiles) -> list[str]:
    return [profile.name for profile in profiles.list()]


def test_comments_move_with_a_saved_cluster(tmp_path: Path) -> None:
    profiles = write(tmp_path, THREE)
    prod, stage, dev = profiles.list()
    profiles.bring([dev, prod, stage])
    assert names(profiles) == ["Dev", "Production", "Staging"]
    text = profiles.path.read_text("utf-8")
    assert text.startswith("# All of them.\n\n# mine\n[profiles.dev]\n")
    assert '\n\n# The one that matters.\n[profiles.prod]  # since 2021\nname = "Production"\n' in text
    assert sorted(filter(None, text.split("\n"))) == sorted(filter(None, THREE.split("\n")))


def test_clusters_are_listed_by_group(tmp_path: Path) -> None:
    profiles = write(tmp_path, THREE)
    prod, stage, dev = profiles.list()
    profiles.bring([replace(prod, group="EU"), stage, replace(dev, group="EU")])
    assert names(profiles) == ["Staging", "Production", "Dev"]
    assert [profile.group for profile in profiles.list()] == ["", "EU", "EU"]
    profiles.bring([profiles.list()[1], replace(stage, group="US"), profiles.list()[2]])
    assert names(profiles) == ["Production", "Dev", "Staging"]


def test_undo_restores_the_exact_text(tmp_path: Path) -> None:
    profiles = write(tmp_path, THREE)
    prod, stage, _dev = profiles.list()
    change = profiles.bring([stage, replace(prod, username="")])
    assert names(profiles) == ["Staging", "Production"]
    profiles.undo(change)
    assert profiles.path.read_text("utf-8") == THREE


def test_undo_restores_a_removed_cluster_after_other_changes(tmp_path: Path) -> None:
    profiles = write(tmp_path, THREE)
    prod, stage, dev = profiles.list()
    change = profiles.bring([stage, dev])
    profiles.save(replace(dev, username="me"))
    profiles.undo(change)
    assert profiles.list() == (stage, replace(dev, username="me"), prod)


def test_reordering_inline_tables_fails_and_changes_nothing(tmp_path: Path) -> None:
    text = '[profiles]\na = { name = "A", addresses = ["a"] }\nb = { name = "B", addresses = ["b"] }\n'
    profiles = write(tmp_path, text)
    a, b = profiles.list()
    with pytest.raises(ProfileError, match=r"Cannot change .*: not every entry has a table .* edit it in an editor"):
        profiles.bring([b, a])
    assert profiles.path.read_text("utf-8") == text


def test_duplicate_names_in_the_file_do_not_prevent_other_changes(tmp_path: Path) -> None:
    profiles = write(tmp_path, THREE.replace("Staging", "Production"))
    _prod, _stage, dev = profiles.list()
    profiles.save(replace(dev, name="Mine"))
    assert names(profiles) == ["Production", "Production", "Mine"]
    with pytest.raises(ProfileError, match="already"):
        profiles.save(replace(dev, name="production"))


@given(
    st.lists(st.lists(st.sampled_from(["", "# words", "a = 1", "b = [\n 2,\n]", "\t"]), max_size=4), max_size=5),
    st.integers(0, 99),
    st.sampled_from(["\n", "\r\n"]),
)
def test_reordering_tables_keeps_every_line(bodies: list[list[str]], seed: int, eol: str) -> None:
    lines = [line for key, body in enumerate(bodies) for line in (f"[x.t{key}]", *dict.fromkeys(body))]
    names = [f"t{key}" for key in range(len(bodies))]
    random.Random(seed).shuffle(names)
    changed = with_tables("\n".join(lines).replace("\n", eol), "x", names).replace(eol, "\n").split("\n")
    assert [line for line in changed if line.startswith("[")] == [f"[x.{name}]" for name in names]
    assert sorted(filter(str.strip, changed)) == sorted(filter(str.strip, "\n".join(lines).split("\n")))


def test_grouping_keeps_the_order_within_each_group() -> None:
    profiles = [
        Profile(id=key, name=key, addresses=("a",), group=key[0].strip("-")) for key in ("b1", "a1", "-1", "b2")
    ]
    assert [profile.id for profile in grouped(profiles)] == ["-1", "b1", "b2", "a1"]


def _rows(text: str) -> tuple[Row, ...]:
    """Make a row of each letter; a capital letter is the heading of a group."""
    return tuple(sign if sign.isupper() else Profile(id=sign, name=sign, addresses=("a",)) for sign in text)


def _text(rows: Iterable[Row]) -> str:
    return "".join(row if isinstance(row, str) else row.id for row in rows)


@pytest.mark.parametrize(
    ("rows", "at", "to", "wanted"),
    [
        ("abAcd", 0, 2, "baAcd"),
        ("abAcd", 0, 3, "bAacd"),
        ("abAcd", 4, 0, "dabAc"),
        ("abAcd", 4, 5, "abAcd"),
        ("aAbBcCd", 3, 1, "aBcAbCd"),
        ("aAbBcCd", 1, 4, "aBcAbCd"),  # into the middle of a group is behind it
        ("aAbBcCd", 5, 0, "aCdAbBc"),
    ],
)
def test_a_heading_moves_its_whole_group(rows: str, at: int, to: int, wanted: str) -> None:
    assert _text(moved(_rows(rows), at, to)) == wanted


def test_moving_a_cluster_row_by_row_changes_its_group() -> None:
    rows, seen = _rows("aAbBc"), ["aAbBc"]
    for _step in range(5):
        rows = step(rows, _text(rows).index("a"), 1)
        seen.append(_text(rows))
    assert seen == ["aAbBc", "AabBc", "AbaBc", "AbBac", "AbBca", "AbBca"]
    assert [profile.group for profile in profiles_of(rows)] == ["A", "B", "B"]
    rows = step(rows, 2, -1)
    assert _text(rows) == "BcaAb"
    assert _text(step(rows, 0, -1)) == "BcaAb"
    assert _text(step(rows, 0, 1)) == "AbBca"


@given(st.permutations("abcdeABC"), st.integers(0, 7), st.integers(0, 8))
def test_moving_never_loses_or_duplicates_a_row(signs: list[str], at: int, to: int) -> None:
    rows = moved(_rows("".join(signs)), at, to)
    assert sorted(_text(rows)) == sorted(signs)
    assert profiles_of(rows_of(profiles_of(rows))) == grouped(profiles_of(rows))
