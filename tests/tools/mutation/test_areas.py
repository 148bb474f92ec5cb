"""What `make mutants` names is there: a module or a test that moved would be left out unnoticed."""

import pytest

from tests.tools.mutation.__main__ import AREAS, ROOT, files, left_out


@pytest.mark.parametrize("name", AREAS)
def test_each_area_has_its_modules_and_tests(name: str) -> None:
    area = AREAS[name]
    for path in (*files(area), area.tests, *left_out(area)):
        assert [*ROOT.glob(path), *(ROOT / "server").glob(path)], f"{path} is not there"
