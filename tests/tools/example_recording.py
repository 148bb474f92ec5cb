"""Makes the recording of the start page again: `python -m tests.tools.example_recording`.

Its figures are drawn by `window.example`, which has a copy of them.
"""

import asyncio
import lzma
import tempfile
from importlib.resources import files
from pathlib import Path

from helios_desktop.core.cluster.checkpoint import FOLD_VERSION
from helios_desktop.core.journal.recorder import Recorder
from helios_desktop.core.journal.retention import DAY_S, RetentionLimits
from helios_desktop.core.journal.writer_thread import RecorderRun
from helios_desktop.core.recordings.saving import Creator, save
from helios_gateway.simulation.engine.faults import Partition
from tests.qt.scene import NS, START_S
from tests.qt.simulated import SimulatedStory


async def record(folder: Path) -> Path:
    """Record a minute and a quarter in which node1, the leader, is partitioned after 45 s."""
    run = RecorderRun(round(START_S * NS), "0.1.0", FOLD_VERSION, {"cluster": "Example", "environment": "DEMO"})
    recorder = Recorder(folder / "example.journal", run, limits=lambda: RetentionLimits(age_s=100 * 365 * DAY_S))
    await recorder.open()
    made = SimulatedStory(seed=1, recorder=recorder)
    await made.run(45)
    await made.fault(Partition((made.leader,)))
    await made.run(30)
    monitor = made.story.monitor
    await monitor.close_recording()
    path = folder / "example.helios"
    save(folder / "example.journal", path, Creator("0.1.0", monitor.now_ns()))
    return path


def main() -> None:
    """Write it to the resources."""
    with tempfile.TemporaryDirectory() as folder:
        data = asyncio.run(record(Path(folder))).read_bytes()
    target = Path(str(files("helios_resources"))) / "example.helios.xz"
    target.write_bytes(lzma.compress(data, preset=9))


if __name__ == "__main__":
    main()
