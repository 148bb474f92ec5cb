"""The settings file: users' edits, saving and error reporting."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Any, Literal

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import Meta, Struct, inspect

from helios_desktop.core.config.setting_reader import example_text, read_settings
from helios_desktop.core.config.setting_schema import Setting, sections_of
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.config.settings_file import INTRODUCTION, SettingsError, SettingsFile, with_setting
from helios_desktop.core.config.toml_file import EditError
from helios_system.setting_info import setting_info
from tests.support.examples import examples

USER_FILE = """\
# For the wall.
[window]   # the one in the corridor
theme = 'dark'  # it is dark there

# Much disk here.
[recording]
keep_days = 90
"""
ALL = [setting for section in sections_of(Settings) for setting in section.settings]
_BAD_SIGNS = "[]{}='\"\\#.,\n\r\t é\x00\u2028"


def write(folder: Path, text: str) -> SettingsFile:
    (folder / "settings.toml").write_text(text, "utf-8", newline="")
    return SettingsFile(folder)


def problems_in(text: str) -> list[tuple[int, str]]:
    return [(setting.line, setting.reason) for setting in read_settings(text, Settings)[1]]


def values_of(setting: Setting) -> st.SearchStrategy[Any]:
    """Return a strategy for the setting's valid values."""
    match setting.type:
        case inspect.LiteralType(values=values):
            return st.sampled_from(values)
        case inspect.IntType(ge=int(least), le=int(most)):
            return st.integers(least, most)
        case inspect.FloatType(ge=float(least), le=float(most)):
            return st.floats(least, most)
        case _:
            return st.just(setting.default)


CHANGES = st.lists(
    st.sampled_from(ALL).flatmap(
        lambda setting: st.tuples(st.just(setting), st.just(setting.default) | values_of(setting))
    ),
    max_size=5,
)


def test_a_missing_file_has_default_settings(tmp_path: Path) -> None:
    assert SettingsFile(tmp_path / "none").read() == (Settings(), ())


def test_a_file_edited_by_hand_is_read(tmp_path: Path) -> None:
    settings, problems = write(tmp_path, USER_FILE).read()
    assert settings.window.theme == "dark"
    assert settings.window.times == "local"
    assert settings.recording.keep_days == 90
    assert not problems


def test_a_change_keeps_comments_order_and_formatting(tmp_path: Path) -> None:
    file = write(tmp_path, USER_FILE)
    file.put(("window", "times"), "utc")
    file.put(("recording", "keep_days"), 30)
    assert file.path.read_text("utf-8") == USER_FILE.replace("90", "30").replace(
        "it is dark there\n", 'it is dark there\ntimes = "utc"\n'
    )
    file.put(("window", "theme"), "system")
    file.put(("window", "times"), "local")
    file.put(("recording", "keep_days"), 9)
    lines = file.path.read_text("utf-8").splitlines()
    preserved_lines = [
        "# For the wall.",
        "[window]   # the one in the corridor",
        "# it is dark there",
        "",
        "# Much disk here.",
    ]
    assert lines == [*preserved_lines, "[recording]", "keep_days = 9"]  # only a line can lower a limit


def test_new_file_documents_all_settings(tmp_path: Path) -> None:
    file = SettingsFile(tmp_path)
    file.put(("window", "theme"), "dark")
    text = file.path.read_text("utf-8")
    assert '[window]\ntheme = "dark"\n' in text
    assert all(setting.title in text for setting in ALL)
    file.put(("window", "theme"), "system")
    assert file.path.read_text("utf-8") == example_text(Settings, INTRODUCTION)


def test_each_setting_of_a_new_file_can_be_uncommented() -> None:
    text = example_text(Settings, INTRODUCTION)
    assert read_settings(text, Settings) == (Settings(), ())
    for section in sections_of(Settings):
        for setting in section.settings:
            lines = setting.as_lines()
            commented_text = "\n".join(f"# {line}" for line in lines)
            assert commented_text in text
            settings, problems = read_settings(text.replace(commented_text, "\n".join(lines)), Settings)
            assert not problems
            assert (setting.of(settings) == setting.default) is not bool(setting.example and setting.default == {})


@pytest.mark.parametrize(
    ("text", "line", "sentence"),
    [
        ('[window]\nthme = "dark"', 2, "Unknown key “thme”; did you mean “theme”?"),
        ("[window]\nkeep_days = 9", 2, "Unknown key “keep_days”; it belongs in the section [recording]."),
        ('\n[windows]\ntheme = "dark"\ntimes = "utc"', 2, "Unknown key “windows”; did you mean “window”?"),
        ('[window]\n\ntheme = "drak"', 3, '“theme” must be one of "system", "light", "dark".'),
        ("[recording]\nkeep_days = 0", 2, "“keep_days” must be a whole number from 1 to 3650."),
        ('[recording]\nkeep_days = "9"', 2, "“keep_days” must be a whole number from 1 to 3650."),
        ("window = 3", 1, "“window” must be a table, like [window]."),
        ("[window]\ntheme = dark", 2, "Invalid value: a string needs quotes"),
    ],
)
def test_error_affects_only_its_line(text: str, line: int, sentence: str) -> None:
    full_text = text + "\n[recording]\nlargest_gb = 9" if "[recording]" not in text else text + "\nlargest_gb = 9"
    settings, problems = read_settings(full_text, Settings)
    assert [(problem.line, problem.reason) for problem in problems] == [(line, sentence)]
    assert settings.recording.largest_gb == 9
    assert settings.window.theme == "system"


def test_keys_below_an_invalid_header_are_ignored() -> None:
    assert problems_in("[window]\n[record ing\ntheme = 'dark'\n[recording]\nkeep_days = 0") == [
        (2, "Expected ']' at the end of a table declaration"),
        (5, "“keep_days” must be a whole number from 1 to 3650."),
    ]


def test_a_file_with_a_syntax_error_is_not_changed(tmp_path: Path) -> None:
    file = write(tmp_path, "[window]\ntheme = dark\n")
    with pytest.raises(SettingsError, match="line 2: Invalid value"):
        file.put(("window", "times"), "utc")
    assert file.path.read_text("utf-8") == "[window]\ntheme = dark\n"


def test_an_invalid_value_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(SettingsError, match="must be a whole number from 1 to 3650"):
        SettingsFile(tmp_path).put(("recording", "keep_days"), 0)
    assert not list(tmp_path.iterdir())


def test_a_file_in_place_of_the_folder_is_reported(tmp_path: Path) -> None:
    (tmp_path / "folder").write_text("")
    with pytest.raises(SettingsError, match="Cannot change"):
        SettingsFile(tmp_path / "folder").put(("window", "theme"), "dark")


def test_invalid_utf_8_is_reported_with_its_line(tmp_path: Path) -> None:
    (tmp_path / "settings.toml").write_bytes(b"[window]\n# caf\xe9\n")
    settings, (problem,) = SettingsFile(tmp_path).read()
    assert settings == Settings()
    assert problem.line == 2


@pytest.mark.slow
@examples(40)
@given(st.lists(st.sampled_from(["# mine", "", "  # é ] = [", "[window]", "[recording]"]), max_size=6), CHANGES)
def test_any_changes_keep_comments_and_are_read_back(above: list[str], changes: list[tuple[Setting, Any]]) -> None:
    tables = dict.fromkeys(line for line in above if line.startswith("["))
    above = [line for line in above if not line.startswith("[")] + list(tables)
    for before in ("\n".join([*above, ""]), "\r\n".join(above), example_text(Settings, INTRODUCTION)):
        text = before
        expected: dict[tuple[str, ...], Any] = {}
        for setting, value in changes:
            text = with_setting(text, setting, value)
            expected[setting.path] = value
            settings, problems = read_settings(text, Settings)
            assert not problems
            assert all(element.of(settings) == expected.get(element.path, element.default) for element in ALL)
        lines = iter(text.replace("\r", "").split("\n"))
        assert all(line in lines for line in before.replace("\r", "").removesuffix("\n").split("\n"))


@pytest.mark.slow
@given(st.text(alphabet=st.sampled_from(_BAD_SIGNS) | st.characters(codec="utf-8"), max_size=60), CHANGES)
def test_any_text_is_changed_correctly_or_not_at_all(garbage: str, changes: list[tuple[Setting, Any]]) -> None:
    for text in (garbage, f"[window]\n{garbage}", f"{USER_FILE}\n{garbage}"):
        _settings, problems = read_settings(text, Settings)
        assert all(1 <= problem.line <= text.count("\n") + 1 and problem.reason for problem in problems)
        for setting, value in changes:
            with suppress(EditError):
                text = with_setting(text, setting, value)  # noqa: PLW2901 - it goes on from there
                assert setting.of(read_settings(text, Settings)[0]) == value


@pytest.mark.parametrize(
    ("text", "line"), [("a = 1\nb = " + "9" * 5000 + "\nc = 3", 2), ("a = 1\n\nb = " + "[" * 5000, 3), ("a = '''\n", 1)]
)
def test_limits_of_python_are_reported_with_their_line(text: str, line: int) -> None:
    assert line in [at for at, _sentence in problems_in(text)]


def test_each_setting_has_a_title_and_an_example() -> None:
    for section in sections_of(Settings):
        for setting in section.settings:
            assert setting.title
            assert setting.example or setting.default != {}
            assert all(setting.choices.values())


def test_choices_keep_their_order() -> None:
    class Section(Struct):
        one: Annotated[Literal["b", "a"], setting_info("One", choices={"b": "B", "a": "A"})] = "b"
        two: Annotated[int, Meta(gt=0), setting_info("Two")] = 1

    class Root(Struct):
        section: Section

    assert [setting.valid_values for section in sections_of(Root) for setting in section.settings] == [
        'one of "b", "a"',
        "a whole number above 0",
    ]


@pytest.mark.slow
def test_concurrent_changes_lose_no_setting(tmp_path: Path) -> None:
    changes: list[tuple[tuple[str, ...], object]] = [
        (("window", "theme"), "dark"),
        (("window", "times"), "utc"),
        (("window", "reopen"), False),
        (("recording", "keep_days"), 90),
    ]
    with ThreadPoolExecutor() as programs:
        list(programs.map(lambda change: SettingsFile(tmp_path).put(*change), changes))
    settings, problems = SettingsFile(tmp_path).read()
    assert not problems
    assert settings.window.theme == "dark"
    assert settings.window.times == "utc"
    assert settings.window.reopen is False
    assert settings.recording.keep_days == 90


def test_a_removed_setting_is_reported_and_the_others_apply(tmp_path: Path) -> None:
    settings, (problem,) = write(tmp_path, '[window]\nreduce_motion = true\ntheme = "dark"\n').read()
    assert settings.window.theme == "dark"
    assert problem.line == 2
