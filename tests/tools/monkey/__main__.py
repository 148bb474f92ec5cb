"""`tests.tools monkey`: ten minutes of anything, on a program whose gateways fail. `--seed` does the same again.

It ends with 1 where anything was found: an error, a warning of Qt, a loop that stood still for more than 250 ms, or
something that is left when all is closed. Only the loop's own milliseconds count, in which its thread ran or waited by
itself; for how long others had the processor, the kernel says.
"""

import argparse
import gc
import os
import random
import sys
from collections.abc import Sequence

from helios_desktop.core.system.process import tune


def main(arguments: Sequence[str]) -> int:
    """Play, and print what was found."""
    parser = argparse.ArgumentParser(description="A monkey at the window.")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--minutes", type=float, default=10.0)
    parser.add_argument("--verbose", action="store_true", help="print each step")
    parser.add_argument("--untimed", action="store_true", help="a slow turn of the loop is no finding")
    options = parser.parse_args(arguments)
    os.environ.setdefault("QT_QPA_PLATFORM", "offscreen")

    from PySide6.QtWidgets import QApplication  # noqa: PLC0415 - the platform of Qt is set first

    from helios_desktop.qt import loop  # noqa: PLC0415
    from helios_desktop.qt.style.theme import load_fonts  # noqa: PLC0415
    from tests.tools.monkey.run import play  # noqa: PLC0415

    seed = random.SystemRandom().randrange(1_000_000) if options.seed is None else options.seed
    print(f"seed {seed}, {options.minutes:g} minutes", flush=True)
    app = QApplication(["helios-desktop"])
    load_fonts()
    tune()  # as the program does
    gc.freeze()

    async def run() -> int:
        say = (lambda line: print(line, flush=True)) if options.verbose else (lambda _line: None)
        findings = await play(app, seed, 60 * options.minutes, say, is_timed=not options.untimed)
        for sentence, steps in findings.found.items():
            print(f"\n{sentence}\n  after:", *steps[-8:], sep="\n    ")
        print("reached:", ", ".join(f"{name} {count}×" for name, count in findings.reached.items()))
        print(f"{len(findings.found)} findings with seed {seed}")
        return 1 if findings.found else 0

    return loop.run(run, app)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
