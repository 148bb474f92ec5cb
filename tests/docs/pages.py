"""Regenerate the documentation pages that are derived from the source code. Run by `make docs`."""

from collections.abc import Callable
from pathlib import Path
from typing import Final

from helios_desktop.core.config.settings import Settings
from helios_desktop.plugins import register_plugins
from helios_desktop.service.config.schema import Config
from tests.docs.commands import commands_page
from tests.docs.rules import rules_page
from tests.docs.settings import DESKTOP_HEAD, SERVER_HEAD, settings_page
from tests.docs.troubleshooting import troubleshooting_page
from tests.tools.benchmarks import performance

DOCS: Final = Path(__file__).parents[2] / "docs"
PAGES: Final[dict[str, Callable[[], str]]] = {
    "reference/commands.md": commands_page,
    "reference/settings.md": lambda: settings_page(Settings, DESKTOP_HEAD),
    "reference/server-configuration.md": lambda: settings_page(Config, SERVER_HEAD),
    "how-to/troubleshooting.md": troubleshooting_page,
    "rules.md": rules_page,
    **performance.PAGES,
}

if __name__ == "__main__":
    register_plugins()
    for name, make in PAGES.items():
        (DOCS / name).write_text(make(), "utf-8")
