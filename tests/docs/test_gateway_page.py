"""docs/gateway.md: each test that it names exists, and each limit, close code and metric stands there as it is."""

import ast
import re
import textwrap
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Final, get_args

import msgspec
import pytest

from helios_gateway.admission.limits import Limits
from helios_gateway.config.schema import Config
from helios_gateway.http.asyncapi import CLOSE_CODES
from helios_gateway.metrics.counters import AbuseReason, Gauges, LoginOutcome, Metrics, RejectionReason, ResumeOutcome
from helios_gateway.metrics.prometheus import Exposition

ROOT: Final = Path(__file__).parents[2]
DOCUMENT: Final = (ROOT / "docs" / "gateway.md").read_text(encoding="utf-8")
LISTS: Final = {"Best practices": 5, "Security considerations": 6, "Performance tips": 5}
"""How many lines each of the guide's lists has."""
_TEST: Final = re.compile(r"`(tests/[\w/]+\.py)(?:::(\w+))?`")


def section(title: str) -> str:
    """What stands below a heading."""
    found = re.search(rf"^#+ {re.escape(title)}\n(.*?)(?=^#+ |\Z)", DOCUMENT, re.MULTILINE | re.DOTALL)
    assert found is not None, title
    return found[1]


def rows(title: str) -> list[list[str]]:
    """The cells of the table in a section, without its head."""
    lines = [line for line in section(title).splitlines() if line.startswith("|")]
    return [[cell.strip() for cell in line.strip("|").split("|")] for line in lines[2:]]


def names_in(path: Path) -> set[str]:
    """The functions of a module, those of its classes too."""
    return {
        node.name
        for node in ast.walk(ast.parse(path.read_text("utf-8")))
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
    }


@pytest.mark.parametrize(("title", "count"), LISTS.items())
def test_each_recommendation_of_the_guide_has_a_row_with_tests(title: str, count: int) -> None:
    result = rows(title)
    assert [line.partition(".")[0] for line, *_ in result] == [str(number) for number in range(1, count + 1)]
    assert [line for line, how, tests in result if not how or not _names_tests(tests)] == []


def _names_tests(cell: str) -> bool:
    named = _TEST.findall(cell)
    return bool(named) and all(name for _, name in named)


def test_all_tests_named_in_the_document_exist() -> None:
    named = _TEST.findall(DOCUMENT)
    assert named
    assert [f"{file}::{name}" for file, name in named if not _exists(file, name)] == []


def _exists(file: str, name: str) -> bool:
    path = ROOT / file
    return path.is_file() and (not name or name in names_in(path))


def test_all_limits_are_documented_with_their_defaults() -> None:
    result: dict[str, str] = {}
    for keys, defaults, _ in rows("Limits"):
        names = re.findall(r"`(\w+)`", keys)
        values = defaults.split(", ") if defaults[0].isdigit() else [defaults] * len(names)
        result |= dict(zip(names, values, strict=True))
    assert result == {
        field.name: "depends on the limit of open files" if field.default is msgspec.NODEFAULT else str(field.default)
        for field in msgspec.structs.fields(Limits)
    }


def test_all_close_codes_are_documented_once() -> None:
    result = [int(code) for codes, *_ in rows("Close codes") for code in codes.split(", ")]
    assert sorted(result) == sorted(CLOSE_CODES)


def families() -> dict[str, set[str]]:
    """The gateway's metrics with the names of their labels."""
    metrics = Metrics()
    for counts in (metrics.logins, metrics.refused, metrics.abused, metrics.resumed, metrics.published):
        counts["x"] += 1
    metrics.closed[4401] += 1
    gauges = Gauges(sockets={"node1": 1}, connections=1, running={"node1": True}, is_ready=True, clusters={})
    text, _ = Exposition(metrics, lambda: gauges).text("text/plain")
    found: dict[str, set[str]] = {}
    for line in text.decode().splitlines():
        sample = re.match(r"(helios_gateway_\w+)(?:\{(\w+)=.*\})? ", line)
        if sample is not None:
            found.setdefault(sample[1], set()).update({sample[2]} if sample[2] else ())
    return found


def test_all_metrics_are_documented_with_their_labels() -> None:
    result = {name.strip("`"): set(re.findall(r"`(\w+)`", what)) for name, what in rows("Monitoring")}
    assert result == families()


@pytest.mark.parametrize(
    ("metric", "reasons"),
    [
        ("logins", set(get_args(LoginOutcome))),
        ("refused", set(get_args(RejectionReason))),
        ("abused", set(get_args(AbuseReason))),
        ("resumed", set(get_args(ResumeOutcome))),
    ],
)
def test_all_reasons_are_documented(metric: str, reasons: set[str]) -> None:
    what = next(what for name, what in rows("Monitoring") if metric in name)
    assert set(what.rpartition(": ")[2].split(", ")) == reasons


def test_documented_token_lifetimes_are_the_defaults() -> None:
    tokens = Config().tokens
    result = re.findall(r"`(\w+_s)`, ([\d ]+) s", section("Tokens"))
    assert {key: int(seconds.replace(" ", "")) for key, seconds in result} == msgspec.structs.asdict(tokens)


def test_documented_configuration_has_only_valid_keys() -> None:
    (example,) = (text for text in _fenced("toml") if "[server]" in text)
    result = tomllib.loads(example)
    assert msgspec.convert(result, Config).server.port == result["server"]["port"]


def _fenced(language: str) -> Iterator[str]:
    blocks = re.finditer(rf"^ *```{language}\n(.*?)^ *```$", DOCUMENT, re.MULTILINE | re.DOTALL)
    return (textwrap.dedent(block[1]) for block in blocks)
