"""Load the gateway configuration. Command-line options override environment variables, which override the file.

Error messages identify the offending line, variable or option.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.inspect import VarTupleType
from msgspec.structs import replace

from helios_desktop.core.config.setting_reader import example_text, read_settings
from helios_desktop.core.config.setting_schema import settings_of
from helios_desktop.core.config.toml_file import FileError, line_of, line_of_item, read_config_text, unknown_key
from helios_desktop.service.config.schema import Config, KeyPath

PREFIX: Final = "HELIOS_GATEWAY_"
_KUBERNETES_VARIABLE: Final = re.compile(r"(PORT(_\d.*)?|SERVICE_.*)\Z")
"""Variables to ignore, because Kubernetes injects them into containers if a Service is named "helios-gateway"."""


class ConfigError(Exception):
    """Raised for an invalid configuration. The message is user-facing."""


@dataclass(frozen=True, slots=True)
class ConfigArgument:
    """A configuration override from the command line or the environment.

    Attributes:
        name: The option or variable, for error messages, such as "--port" or "HELIOS_GATEWAY_SERVER_PORT".
        value: The value, which `read_config` checks against the key's type.
    """

    name: str
    value: Any


@dataclass(frozen=True, slots=True)
class LoadedConfig:
    """The configuration, and the origin of its values for error messages.

    Attributes:
        config: The values, with all overrides applied.
        file: The configuration file, or None if there is none.
        text: The content of `file`, or "" without a file.
        overrides: The name of the option or environment variable that set a key, by `(section, key)`.
    """

    config: Config
    file: Path | None
    text: str = field(repr=False)
    overrides: Mapping[KeyPath, str]

    def name(self, path: KeyPath, option: str = "") -> str:
        """Return the name to use for a key in error messages.

        If an option or environment variable set the key, its name is used. Otherwise, the result is `[section] key`.

        Args:
            path: The section and the key.
            option: The key's command line option. Used instead of `[section] key` if there is no configuration file.
        """
        if override := self.overrides.get(path):
            return override
        if option and self.file is None:
            return option
        return f"[{path[0]}] {path[1]}"

    def error(self, path: KeyPath, message: str, *, index: int | None = None) -> ConfigError:
        """Build a `ConfigError` for a key, without raising it.

        Args:
            path: The section and the key.
            message: User-facing message. It is prefixed with the configuration file's name and line number. The prefix
                is omitted if there is no file or the key is overridden.
            index: The position of the invalid item, if the key's value is an array.
        """
        if self.file is None or path in self.overrides:
            return ConfigError(message)
        line = line_of(self.text, path) if index is None else line_of_item(self.text, path, index)
        return ConfigError(f"{self.file}, line {line}: {message}")


def read_config(
    file: Path | None, environment: Mapping[str, str], arguments: Mapping[KeyPath, ConfigArgument]
) -> LoadedConfig:
    """Load the configuration and apply overrides. Use `check_config` for cross-field validation.

    Args:
        file: The TOML file, or None for the defaults. Relative paths in the file are resolved against its directory.
        environment: The environment variables. `HELIOS_GATEWAY_SECTION_KEY` overrides the file.
        arguments: The values from the command line, by `(section, key)`. They override file and environment.

    Raises:
        ConfigError: The file cannot be read, a key is unknown, or a value is invalid.
    """
    config, text = (Config(), "") if file is None else _read_file(file)
    overrides = {}
    for path, argument in (*_variables(environment), *arguments.items()):
        setting = settings_of(Config)[path]
        try:
            # Not strict, because environment variables are strings.
            value = setting.of(msgspec.convert({path[0]: {path[1]: argument.value}}, Config, strict=False))
        except msgspec.ValidationError:
            raise ConfigError(f"{argument.name} must be {setting.valid_values}.") from None
        config = with_value(config, path, value)
        overrides[path] = argument.name
    return LoadedConfig(config, file, text, overrides)


def _read_file(file: Path) -> tuple[Config, str]:
    try:
        text = read_config_text(file, must_exist=True)
    except FileError as error:
        raise ConfigError(str(error)) from None
    config, problems = read_settings(text, Config)
    if problems:
        raise ConfigError(f"{file}, line {problems[0].line}: {problems[0].reason}")
    for path, setting in settings_of(Config).items():
        if setting.is_path and setting.of(config):
            config = with_value(config, path, str(file.parent / setting.of(config)))
    return config, text


def _variables(environment: Mapping[str, str]) -> Iterator[tuple[KeyPath, ConfigArgument]]:
    settings = {variable_name(path): setting for path, setting in settings_of(Config).items()}
    for name, text in environment.items():
        if not name.startswith(PREFIX) or _KUBERNETES_VARIABLE.match(name.removeprefix(PREFIX)):
            continue
        if name not in settings:
            raise ConfigError(f"in the environment: {unknown_key(name, list(settings))}")
        items = [part.strip() for part in text.split(",") if part.strip()]
        yield (
            settings[name].path,
            ConfigArgument(name, items if isinstance(settings[name].type, VarTupleType) else text),
        )


def variable_name(path: KeyPath) -> str:
    """Return the environment variable that overrides a `(section, key)`, such as `HELIOS_GATEWAY_SERVER_PORT`."""
    return f"{PREFIX}{path[0].upper()}_{path[1].upper()}"


def with_value(config: Config, path: KeyPath, value: Any) -> Config:
    """Return a copy of `config` with the `(section, key)` in `path` set to `value`, without validation."""
    section, name = path
    return replace(config, **{section: replace(getattr(config, section), **{name: value})})


def changed_keys(before: Config, after: Config) -> list[KeyPath]:
    """Return the keys whose values differ."""
    return [path for path, setting in settings_of(Config).items() if setting.of(before) != setting.of(after)]


def example_config() -> str:
    """Return an example configuration file that documents every key."""
    return example_text(
        Config,
        f"Configuration of helios-gateway. Environment variables such as {variable_name(('server', 'host'))} override "
        "this file, and command line options override both. Check changes with `helios-gateway --config FILE "
        "--check-config`. A running server reloads the file on SIGHUP.",
    )
