"""Render every panel, popover and dialog in every state, in both themes and at two scales, on one page.

Exits with 1 if anything is clipped, overlapping, illegible or unreachable by keyboard. There is one process per
scale, because Qt reads it only at startup: `python -m tests.tools.gallery --scale 2` renders a single scale.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import msgspec

from helios_desktop.plugins import register_plugins

SCALES: Final = (1, 2)
SCREEN_PX: Final = (2560, 1440)
FOLDER: Final = Path("build/gallery")


def main(arguments: Sequence[str]) -> int:
    """Take the screenshots at all scales, or at the requested scale."""
    parser = argparse.ArgumentParser("python -m tests.tools gallery", description="Draws each panel in each state.")
    parser.add_argument("--scale", type=int, help="take those of this scale only, and print them as JSON")
    parser.add_argument("--states", nargs="*", default=[], help="only these")
    parser.add_argument("--themes", nargs="*", default=[], help="only these")
    parser.add_argument("--panels", nargs="*", default=[], help="only those with this in their names")
    parser.add_argument("--folder", type=Path, default=FOLDER)
    parser.add_argument("--check", action="store_true", help="keep no pictures")
    options = parser.parse_args(arguments)
    return _take(options) if options.scale else _take_all(options, arguments)


def _take_all(options: argparse.Namespace, arguments: Sequence[str]) -> int:
    from tests.tools.gallery.page import write_page  # noqa: PLC0415 - the platform of Qt is set first
    from tests.tools.gallery.taking import Picture  # noqa: PLC0415

    began = time.monotonic()
    options.folder.mkdir(parents=True, exist_ok=True)
    for old in options.folder.glob("*.png"):
        old.unlink()
    commands = [[sys.executable, "-m", "tests.tools.gallery", "--scale", str(scale), *arguments] for scale in SCALES]
    takers = [subprocess.Popen(command, stdout=subprocess.PIPE) for command in commands]
    pictures = []
    for taker in takers:
        output, _errors = taker.communicate()
        if taker.returncode:
            return taker.returncode
        pictures += [msgspec.json.decode(line, type=Picture) for line in output.splitlines()]
    failures = [picture for picture in pictures if picture.faults]
    for picture in failures:
        for fault in picture.faults:
            print(f"{picture.panel}, {picture.state}, {picture.theme}, {picture.scale:.0%}: {fault}")
    page = write_page(options.folder, pictures)
    print(f"{len(pictures)} pictures in {time.monotonic() - began:.0f} s: {page}")
    return 1 if failures else 0


def _take(options: argparse.Namespace) -> int:
    width, height = (side * options.scale for side in SCREEN_PX)
    screen = {"name": "gallery", "x": 0, "y": 0, "width": width, "height": height, "logicalDpi": 96, "dpr": 1}
    with tempfile.NamedTemporaryFile("w", suffix=".json") as configuration:
        json.dump({"screens": [screen]}, configuration)
        configuration.flush()
        os.environ["QT_QPA_PLATFORM"] = f"offscreen:configfile={configuration.name}"
        os.environ["QT_SCALE_FACTOR"] = str(options.scale)
        return _run(options)


def _run(options: argparse.Namespace) -> int:
    from PySide6.QtGui import QCursor  # noqa: PLC0415 - see above
    from PySide6.QtWidgets import QApplication  # noqa: PLC0415

    from helios_desktop.qt import loop  # noqa: PLC0415
    from helios_desktop.qt.style.theme import load_fonts  # noqa: PLC0415
    from tests.tools.gallery.panels import SHOWN  # noqa: PLC0415
    from tests.tools.gallery.states import STATES  # noqa: PLC0415
    from tests.tools.gallery.taking import THEMES, take  # noqa: PLC0415

    app = QApplication(["helios-desktop"])
    app.setQuitOnLastWindowClosed(False)
    QCursor.setPos(app.primaryScreen().geometry().bottomRight())  # or a row looks as if it were selected
    load_fonts()
    themes = [theme for theme in THEMES if theme.name in (options.themes or [theme.name])]
    panels = [panel for panel in SHOWN if any(part in panel.title.lower() for part in options.panels or [""])]

    async def run() -> int:
        folder = None if options.check else options.folder
        async for picture in take(app, folder, options.states or STATES, themes, panels):
            print(msgspec.json.encode(picture).decode(), flush=True)
        return 0

    return loop.run(run, app)


if __name__ == "__main__":
    register_plugins()
    sys.exit(main(sys.argv[1:]))
