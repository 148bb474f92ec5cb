"""`settings.toml`: only the settings that the user changed. People may edit it; a mistake affects only its own line."""

import textwrap
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final, TypeVar

import msgspec
from msgspec import Struct

from helios_desktop.core.config.saved_clusters import place_of
from helios_desktop.core.config.setting_schema import Setting, declared, find
from helios_desktop.core.config.settings import Settings, with_present_names
from helios_desktop.core.config.text_file import (
    EditError,
    FileError,
    TomlSyntaxError,
    file_lock,
    line_of,
    parse,
    read_whole,
    unknown_key,
    with_changes,
    with_entry,
    write_whole,
)

S = TypeVar("S", bound=Struct)

FILE: Final = "settings.toml"
_MAX_SYNTAX_ERRORS: Final = 20
_MAX_DEPTH: Final = 3
"""A path has a section, a setting, and a name within a setting that is a table."""
_COMMENT_WIDTH: Final = 110


class Mistake(Struct, frozen=True, order=True):
    """A mistake in the file: its line, counted from 1, and a sentence."""

    line: int
    reason: str


class SettingsError(Exception):
    """A setting was not written. The message is a sentence with what to do next."""


class SettingsFile:
    """The settings file in one folder. If a call raises, the file is unchanged."""

    def __init__(self, folder: Path | None = None) -> None:
        self.path = place_of(FILE, folder)

    def read(self) -> tuple[Settings, tuple[Mistake, ...]]:
        """Return the settings and the mistakes in the file. Never raises."""
        try:
            text = read_whole(self.path)
        except FileError as error:
            return Settings(), (Mistake(error.line, error.reason),)
        return read_settings(text, Settings)

    def put(self, path: tuple[str, ...], value: object) -> None:
        """Write the value of a setting. The default value removes its line. Raises `SettingsError`.

        If there is no file yet, it is created with an explanation of every setting.
        """
        setting = find(Settings, path)
        if not is_valid(path, setting.as_toml(value), Settings):
            raise SettingsError(f"The value must be {setting.wanted}.")
        with file_lock(self.path, self._permission_error):
            try:
                changed = with_setting(read_whole(self.path) or fresh_text(Settings), setting, value)
            except FileError as error:
                raise SettingsError(str(error)) from None
            except EditError as error:
                raise self._error(f"{error}; fix it in an editor") from None
            write_whole(self.path, changed)

    def begin(self) -> None:
        """Create the file with an explanation of every setting, if there is none, so that an editor can open it."""
        with file_lock(self.path, self._permission_error):
            if not self.path.exists():
                write_whole(self.path, fresh_text(Settings))

    def _permission_error(self, reason: str) -> SettingsError:
        return self._error(f"{reason}; check the folder's permissions")

    def _error(self, reason: str) -> SettingsError:
        return SettingsError(f"Cannot change {self.path}: {reason}. The file was not changed.")


def read_settings(text: str, root: type[S]) -> tuple[S, tuple[Mistake, ...]]:
    """Return the settings and the mistakes in a text. A wrong value is ignored. Never raises."""
    parsed, mistakes = _parse_valid_lines(text)
    data = with_present_names(parsed)
    try:
        return msgspec.convert(data, root), tuple(mistakes)
    except msgspec.ValidationError:
        valid: dict[str, Any] = {}
    for path, value in _values(data):
        if is_valid(path, value, root):
            table = valid
            for name in path[:-1]:
                table = table.setdefault(name, {})
            table[path[-1]] = value
        else:
            mistakes.append(_mistake(path, text, root))
    return msgspec.convert(valid, root), tuple(sorted(set(mistakes)))


def is_valid(path: tuple[str, ...], value: object, root: type[Struct]) -> bool:
    """Return whether the file can have this value, as TOML, at this path."""
    for name in reversed(path):
        value = {name: value}
    try:
        msgspec.convert(value, root)
    except msgspec.ValidationError:
        return False
    return True


def with_setting(text: str, setting: Setting, value: object) -> str:
    """Return the text with a changed setting. The default value removes its line. Raises `EditError`."""
    if isinstance(value, Mapping):
        return with_entry(text, setting.path, setting.as_toml(value))
    toml = None if value == setting.default else setting.as_toml(value)
    return with_changes(text, setting.path[:-1], {setting.path[-1]: toml})


def fresh_text(root: type[Struct]) -> str:
    """Return the text of a new file, in which every setting is a comment with its help and its default value."""
    lines = _comment(
        "Changes take effect immediately, also in an open window; the dialog “Settings” changes this file, too. "
        "Remove the # before a line to set it. The value behind the # is the default."
    )
    for section in declared(root):
        lines += ["", *_comment(section.about), f"[{section.name}]"]
        for setting in section.settings:
            unit = f", {setting.unit}" if setting.unit else ""
            lines += ["", *_comment(f"{setting.title}{unit}: {setting.wanted}."), *_comment(setting.about)]
            lines += [f"# {line}" for line in setting.as_lines()]
    return "\n".join(lines) + "\n"


def _comment(text: str) -> list[str]:
    return [f"# {line}" for line in textwrap.wrap(text, _COMMENT_WIDTH, break_long_words=False, break_on_hyphens=False)]


def _parse_valid_lines(text: str) -> tuple[dict[str, Any], list[Mistake]]:
    """Parse the text without the lines that are not TOML. If there are too many of them, return nothing."""
    lines = text.split("\n")
    mistakes: list[Mistake] = []
    while len(mistakes) < _MAX_SYNTAX_ERRORS:
        try:
            return parse("\n".join(lines)), mistakes
        except TomlSyntaxError as error:
            first = error.line - 1
            mistakes.append(Mistake(error.line, str(error)))
            if not lines[first]:
                break
            last = first + 1
            # Without their header, the keys of a table would belong to the table before.
            while _is_header(lines[first]) and last < len(lines) and not _is_header(lines[last]):
                last += 1
            lines[first:last] = [""] * (last - first)
    return {}, mistakes


def _is_header(line: str) -> bool:
    return line.lstrip().startswith("[")


def _values(data: Mapping[str, Any], parent: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the values of nested tables with their paths."""
    for name, value in data.items():
        if isinstance(value, Mapping) and value and len(parent) < _MAX_DEPTH - 1:
            yield from _values(value, (*parent, name))
        else:
            yield (*parent, name), value


def _mistake(path: tuple[str, ...], text: str, root: type[Struct]) -> Mistake:
    """Explain why the value at this path is wrong."""
    sections = {section.name: section for section in declared(root)}
    section = sections.get(path[0])
    if section is None:
        return Mistake(line_of(text, path[:1]), unknown_key(path[0], tuple(sections)))
    setting = next((setting for setting in section.settings if setting.path == path[: len(setting.path)]), None)
    if setting is not None:
        said = f"“{'.'.join(path[1:]) or path[0]}” must be {setting.wanted}."
        return Mistake(line_of(text, path), said)
    if len(path) == 1:
        return Mistake(line_of(text, path), f"“{path[0]}” must be a table, like [{path[0]}].")
    key = path[1]
    owner = next(
        (name for name, other in sections.items() if any(one.path[1:] == (key,) for one in other.settings)), ""
    )
    if owner:
        said = f"Unknown key “{key}”; it belongs in the section [{owner}]."
    else:
        said = unknown_key(key, tuple(setting.path[-1] for setting in section.settings))
    return Mistake(line_of(text, path[:2]), said)
