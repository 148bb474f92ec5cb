"""The real program with its window, on a demo and on a cluster whose gateway fails, in a monkey's hands."""

import asyncio
import gc
import os
import random
import socket
import tempfile
import traceback
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, chdir, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

from PySide6.QtCore import QMessageLogContext, QSettings, QTimer, QtMsgType, qInstallMessageHandler
from PySide6.QtGui import QDesktopServices
from PySide6.QtWidgets import QApplication, QWidget
from shiboken6 import isValid

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.config.settings_file import SettingsFile
from helios_desktop.core.monitor.clock import make_clock
from helios_desktop.core.sources.address_parser import parse_address
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.qt.app.program import Program
from helios_desktop.qt.app.session_restore import SessionFile, SessionRestore
from helios_desktop.qt.app.window_host import WindowHost
from helios_desktop.qt.live_settings import LiveSettings
from helios_desktop.qt.style.theme import DARK
from helios_desktop.qt.window.main_window import MainWindow
from helios_gateway.demo.demo_cluster import DemoOptions
from helios_gateway.demo.embedded_gateway import embedded_gateway
from tests.tools.monkey.hand import Hand
from tests.tools.monkey.pulse import Hang, Pulse
from tests.tools.monkey.wire import Trouble, Wire, wire_to

NOT_OURS: Final = ("This plugin does not support", "propagateSizeHints")
"""What the offscreen platform says of itself."""
_STEP_S: Final = (0.0, 0.12)
_TROUBLE_S: Final = (2.0, 9.0)
_KEPT_STEPS: Final = 25
_GOODBYE_S: Final = 60.0
_REACHES_ALL_S: Final = 300.0
"""A run this long proves too little if it misses one of the hand's targets."""


class Findings:
    """What must not be: sentences, each once, with the steps that led there."""

    def __init__(self) -> None:
        self.steps: deque[str] = deque(maxlen=_KEPT_STEPS)
        self.found: dict[str, tuple[str, ...]] = {}
        self.reached: Counter[str] = Counter()

    def add(self, sentence: str) -> None:
        """Keep it, where it is new."""
        self.found.setdefault(sentence, tuple(self.steps))


async def play(app: QApplication, seed: int, lasts_s: float, say: Callable[[str], None], *, is_timed: bool) -> Findings:
    """Play for so many seconds of the loop's time; the same seed does the same as long as it sees the same."""
    findings = Findings()
    loop = asyncio.get_running_loop()
    with _homeless() as home, _listening(findings, loop):
        before = _alive()
        pulse = Pulse(lambda hang: findings.add(_words(hang)) if is_timed else None)
        beating = asyncio.create_task(pulse.run(), name="pulse")
        async with _program(app, home, random.Random(f"{seed} faults")) as (window, wire):
            troubles = asyncio.create_task(_trouble(wire, random.Random(f"{seed} wire"), findings), name="troubles")
            await _steps(window, random.Random(seed), lasts_s, findings, say)
            troubles.cancel()
            await asyncio.gather(troubles, return_exceptions=True)
        beating.cancel()
        await asyncio.gather(beating, return_exceptions=True)
        say(f"longest turn {pulse.longest_ms:.0f} ms")
        for left in await _left_over(before):
            findings.add(f"left over at the end: {left}")
    return findings


def _words(hang: Hang) -> str:
    return f"the loop stood still for {hang.own_ms:.0f} ms, {hang.whole_ms:.0f} on the clock\n{hang.where}"


async def _steps(
    window: MainWindow, rng: random.Random, lasts_s: float, findings: Findings, say: Callable[[str], None]
) -> None:
    def log_step(step: str) -> None:
        findings.steps.append(step)
        say(step)

    hand = Hand(window, rng, log_step)
    findings.reached = hand.reached
    loop = asyncio.get_running_loop()
    until_s = loop.time() + lasts_s
    while loop.time() < until_s:
        # A menu runs a loop of its own, in which no task may be that waits for it.
        QTimer.singleShot(0, hand.step)
        await asyncio.sleep(rng.uniform(*_STEP_S))
    if lasts_s >= _REACHES_ALL_S:
        for name in (name for name, count in hand.reached.items() if not count):
            findings.add(f"never reached: {name}")


async def _trouble(wire: Wire, rng: random.Random, findings: Findings) -> None:
    while True:
        await asyncio.sleep(rng.uniform(*_TROUBLE_S))
        trouble = rng.choice([Trouble.NONE, *Trouble])
        findings.steps.append(f"the gateway is {trouble}")
        await wire.suffer(trouble)


@asynccontextmanager
async def _program(app: QApplication, home: Path, rng: random.Random) -> AsyncIterator[tuple[MainWindow, Wire]]:
    """Open what `app.desktop` opens, with files of its own; two clusters are live."""
    saved_clusters = SavedClusters(home / "config")
    settings = LiveSettings(SettingsFile(home / "config"))
    program = Program(
        DemoOptions(seed=rng.randrange(1000), has_past=True),
        make_clock(),
        saved_clusters,
        Secrets(lambda: None),
        journals=home / "journals",
        scratch=home,
    )
    layout = QSettings(str(home / "window.ini"), QSettings.Format.IniFormat)
    host = WindowHost(
        app, program, SessionRestore(program, SessionFile(home / "last_open.json")), layout, settings, DARK
    )
    async with (
        embedded_gateway(seed=rng.randrange(1000), speed=4, has_random_faults=True) as gateway,
        wire_to(gateway.url, rng) as wire,
    ):
        window = host.window
        window.resize(1280, 800)
        window.show()
        address = parse_address(f"http://127.0.0.1:{wire.port}")
        config = ClusterConfig(
            "prod-eu", (address,), Credentials(gateway.username, gateway.password), environment="PROD"
        )
        await host.start_demo()
        await host.connect(config)
        try:
            yield window, wire
        finally:
            while (top := QApplication.activePopupWidget() or QApplication.activeModalWidget()) is not None:
                top.close()
                await asyncio.sleep(0.01)
            await host.shut_down()
            await program.fleet.end()


@contextmanager
def _homeless() -> Iterator[Path]:
    """Give a home and a working folder that go afterwards: the monkey saves whatever it can, wherever it is offered."""
    before = os.environ.get("HOME", "")
    with tempfile.TemporaryDirectory(prefix="helios-") as home, chdir(home):
        os.environ["HOME"] = home
        try:
            yield Path(home)
        finally:
            os.environ["HOME"] = before


@contextmanager
def _listening(findings: Findings, loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """Collect the errors of Qt and asyncio; let no name be looked up, and no editor be opened."""

    def of_qt(_kind: QtMsgType, _context: QMessageLogContext, text: str) -> None:
        if not any(part in text for part in NOT_OURS):
            findings.add(f"Qt says: {text}")

    def of_loop(_loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
        error = context.get("exception")
        trace = "" if error is None else "".join(traceback.format_exception(error))
        findings.add(f"{context['message']}\n{trace}")

    async def look_up(host: Any, port: Any, **more: Any) -> Any:
        if host not in {"127.0.0.1", "localhost", "::1"}:
            raise socket.gaierror(socket.EAI_NONAME, "no names are looked up here")
        return await names(host, port, **more)

    names, open_url = loop.getaddrinfo, QDesktopServices.openUrl
    before = qInstallMessageHandler(of_qt)
    loop.set_exception_handler(of_loop)
    loop.getaddrinfo = look_up  # type: ignore[method-assign]
    QDesktopServices.openUrl = lambda _url: True  # type: ignore[method-assign]
    try:
        yield
    finally:
        QDesktopServices.openUrl = open_url  # type: ignore[method-assign]
        loop.getaddrinfo = names  # type: ignore[method-assign]
        loop.set_exception_handler(None)
        qInstallMessageHandler(before)


async def _left_over(before: set[str]) -> list[str]:
    """What still lives when all is closed, and was not there before; it has a while to go."""
    left: list[str] = []
    with suppress(TimeoutError):
        async with asyncio.timeout(_GOODBYE_S):
            while left := sorted(_alive() - before):
                gc.collect()
                await asyncio.sleep(0.05)
    return left


def _alive() -> set[str]:
    """Tasks, widgets that are a window of their own, and timers that run, by what they are."""
    tasks = {f"task {task.get_name()}" for task in asyncio.all_tasks() if task is not asyncio.current_task()}
    windows = {f"window {type(top).__name__} {_title(top)}" for top in QApplication.topLevelWidgets()}
    timers = {
        f"timer of {type(timer.parent()).__name__}"
        for timer in gc.get_objects()
        if isinstance(timer, QTimer) and isValid(timer) and timer.isActive()
    }
    return tasks | windows | timers


def _title(top: QWidget) -> str:
    return top.windowTitle() or ", ".join(action.text() for action in top.actions()[:5])
