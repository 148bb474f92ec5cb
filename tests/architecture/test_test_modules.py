"""No test module imports another. Shared helpers belong in `tests/support`."""

import re
from pathlib import Path

TEST_IMPORT = re.compile(r"^ *(?:from|import) tests[\w.]*(?:\.| import .*\b)test_", re.MULTILINE)


def test_no_test_module_is_imported() -> None:
    assert TEST_IMPORT.search("from tests.core.test_a import b")
    assert TEST_IMPORT.search("from tests.core import test_a")

    sources = Path(__file__).parents[1].rglob("*.py")
    assert [path for path in sources if TEST_IMPORT.search(path.read_text("utf-8"))] == []
