"""The view overrides a private method of Textual, whose tracebacks show all local variables."""

from unittest.mock import Mock

import pytest

from helios_desktop.cli.terminal.app import TerminalView


class _FailingView(TerminalView):
    def _draw(self, width: int, height: int) -> None:
        password = "hunter2"
        raise ValueError(len(password))


async def test_unexpected_error_prints_no_secret(capfd: pytest.CaptureFixture[str]) -> None:
    view = _FailingView(Mock(), Mock(), [], is_ascii=True)
    await view.run_async(headless=True)
    assert "hunter2" not in "".join(capfd.readouterr())
    assert isinstance(view.error, ValueError)
