"""Signals that ask the program to exit."""

import signal

import pytest

from helios_desktop.core.system.process import exit_signals


@pytest.mark.skipif(not hasattr(signal, "SIGHUP"), reason="Windows has no hangup")
def test_hangup_exits_except_with_nohup() -> None:
    before = signal.signal(signal.SIGHUP, signal.SIG_DFL)
    try:
        assert signal.SIGHUP in exit_signals()
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # as nohup starts a program
        assert signal.SIGHUP not in exit_signals()
    finally:
        signal.signal(signal.SIGHUP, before)
