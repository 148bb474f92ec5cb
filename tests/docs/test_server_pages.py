"""The recorder and demo server documentation matches the code."""

import re
import textwrap
import tomllib
from typing import Final

import msgspec
import pytest

from helios_desktop.service.config.schema import Config
from helios_gateway.http.asyncapi import CLOSE_CODES
from tests.docs.pages import DOCS

pytestmark = pytest.mark.slow

TEXT: Final = "".join(page.read_text("utf-8") for page in DOCS.rglob("*.md"))


def test_all_close_codes_are_documented_once() -> None:
    cells = re.findall(r"^\| (\d{4}[\d, ]*) \|", (DOCS / "reference/server.md").read_text("utf-8"), re.MULTILINE)
    assert sorted(int(code) for cell in cells for code in cell.split(", ")) == sorted(CLOSE_CODES)


def test_documented_configurations_have_only_valid_keys() -> None:
    blocks = re.findall(r"```toml\n(.*?)```", TEXT, re.DOTALL)
    examples = [block for block in blocks if "[cluster]" in block or "helios-gateway.toml" in block]
    assert len(examples) > 2
    for example in examples:
        msgspec.convert(tomllib.loads(textwrap.dedent(example)), Config)


def test_all_test_files_that_the_docs_name_exist() -> None:
    paths = re.findall(r"`(tests/[\w/]+(?:\.py)?)`", TEXT)
    assert paths
    assert [path for path in paths if not (DOCS.parent / path).exists()] == []
