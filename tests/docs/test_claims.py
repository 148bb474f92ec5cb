"""Messages and docs contain no dangerous advice or false promises."""

import re
from pathlib import Path
from typing import Final

import pytest

pytestmark = pytest.mark.slow

ROOT: Final = Path(__file__).parents[2]
PAGES: Final = ("*.md", "docs/**/*.md", "packaging/linux/*", "helios_desktop/cli/**/*.py")
SOURCES: Final = (
    "helios_desktop/**/*.py",
    "server/**/*.py",
    "packaging/**/*.py",
    "packaging/*.sh",
)
_NAME: Final = r"helios[-_.]desktop(?![\w/-]|\.\w)"
_INSTALLER: Final = r"\b(?:pip3?\s+install|pipx\s+(?:install|run)|uv\s+(?:add|tool\s+(?:install|run))|uvx)"
_BY_NAME: Final = re.compile(rf"""{_INSTALLER}(?:\s+-\S+)*[\s"'\\]+{_NAME}|{_NAME}\[\w""", re.IGNORECASE)


def installs_by_name(text: str) -> list[str]:
    """Find instructions to install this project from a package index, where its name could be squatted."""
    return _BY_NAME.findall(text)


def test_no_file_advises_to_install_by_name() -> None:
    for pattern in PAGES + SOURCES:
        paths = [path for path in ROOT.glob(pattern) if path.name != "CHANGELOG.md"]
        assert paths, pattern
        assert {path: matches for path in paths if (matches := installs_by_name(path.read_text("utf-8")))} == {}


@pytest.mark.parametrize(
    "text",
    [
        "`pip install\nhelios-desktop` is enough",
        "Run python -m pip install --user -U 'Helios_Desktop==0.1'.",
        "install helios-desktop[nats], or omit --nats",
        "Run pipx install helios-desktop.",
        "uv tool install helios-desktop",
        "uvx helios-desktop",
    ],
)
def test_install_by_name_is_found(text: str) -> None:
    assert installs_by_name(text)


def test_install_from_a_path_is_allowed() -> None:
    assert not installs_by_name("pip install '.[nats]'; pip install 'helios_desktop-0.1.0-py3-none-any.whl[nats]'")
