"""Configuration files that are too large, are not UTF-8, or have look-alike characters."""

from pathlib import Path

import pytest

from helios_desktop.core.config.setting_reader import read_settings
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.config.toml_file import FileError, TomlSyntaxError, parse, read_config_text


def test_file_is_limited_to_16_mb(tmp_path: Path) -> None:
    path = tmp_path / "settings.toml"
    path.write_bytes(b"#" * 2**24)
    assert len(read_config_text(path)) == 2**24

    with path.open("ab") as file:
        file.write(b"#")
    with pytest.raises(FileError, match="larger than 16 MB"):
        read_config_text(path)


@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_utf_16_is_refused(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "settings.toml"
    path.write_bytes("[window]\n".encode(encoding))

    with pytest.raises(FileError, match="save it as UTF-8"):
        read_config_text(path)


def test_valid_setting_applies_after_too_many_problems() -> None:
    text = "[window]\n" + "".join(f"key{number} = 1\n" for number in range(60)) + 'theme = "dark"\n'

    settings, problems = read_settings(text, Settings)

    assert len(problems) == 50
    assert settings == read_settings('[window]\ntheme = "dark"', Settings)[0] != Settings()


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ('[window]\r\ntheme =\N{NO-BREAK SPACE}"dark"\r\n', "NO-BREAK SPACE"),
        ("[window]\ntheme = “dark”\n", "LEFT DOUBLE QUOTATION MARK"),
        ('[window]\rtheme = "dark"\r', "LF or CRLF"),
        ("[window]\r\ntheme = dark\r\n", "needs quotes"),
    ],
)
def test_syntax_error_names_its_cause(text: str, cause: str) -> None:
    with pytest.raises(TomlSyntaxError, match=cause):
        parse(text)


@pytest.mark.parametrize("line_end", ["\n", "\r\n"])
@pytest.mark.parametrize(
    ("text", "line", "cause"),
    [
        ("a = 1\nb = 2\nc =\N{NO-BREAK SPACE}3\nd = 4\n", 3, "NO-BREAK SPACE"),
        ("a = 1\nb = [\n", 2, "needs quotes"),
        ('a = 1\nb = "open', 2, "^Unterminated string$"),
    ],
)
def test_syntax_error_names_its_line(text: str, line: int, cause: str, line_end: str) -> None:
    with pytest.raises(TomlSyntaxError, match=cause) as refusal:
        parse(text.replace("\n", line_end))

    assert refusal.value.line == line
