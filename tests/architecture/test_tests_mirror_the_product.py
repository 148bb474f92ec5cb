"""The tests of `x/name.py` are `tests/x/test_name.py` and `tests/x/test_name_ASPECT.py`."""

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
MIRRORS: Final = {
    "cli": "helios_desktop/cli",
    "core": "helios_desktop/core",
    "gateway": "server/helios_gateway",
    "qt": "helios_desktop/qt",
}


def has_module(test: Path) -> bool:
    """Return whether a test file, relative to `tests`, is named after a module in the folder that it mirrors."""
    folder = ROOT.joinpath(MIRRORS[test.parts[0]], *test.parts[1:-1])
    return any(f"{test.stem}_".startswith(f"test_{module.stem}_") for module in folder.glob("*.py"))


def test_each_test_file_is_named_after_its_module() -> None:
    tests = [path.relative_to(ROOT / "tests") for top in MIRRORS for path in (ROOT / "tests" / top).rglob("test_*.py")]
    assert len(tests) > 100
    assert [str(test) for test in tests if not has_module(test)] == []


def test_planted_names_without_a_module_are_found() -> None:
    assert has_module(Path("core/cluster/test_fold_of_captures.py"))
    assert not has_module(Path("core/cluster/test_folder.py"))
    assert not has_module(Path("core/journal/test_fold.py"))
