"""The soak of `tests.tools soak`, for some seconds."""

import os
from pathlib import Path

import pytest

from tests.e2e.attacks.process import running
from tests.e2e.attacks.soak import soak

pytestmark = pytest.mark.slow

FOR_S = float(os.environ.get("HELIOS_SOAK_S", "8"))


@pytest.mark.timeout(FOR_S + 600)
async def test_steady_load_leaks_nothing_and_drops_no_message(tmp_path: Path) -> None:
    rows: list[str] = []
    with running(tmp_path / "stderr") as gateway:
        seen = await soak(gateway, FOR_S, FOR_S / 5, rows.append)
        assert seen.judge() == [], "\n".join(rows)
        assert "Traceback" not in gateway.log
    assert len(rows) >= 5
