"""`helios-desktop record` on the laptop, as seen from outside: its terminal, its recording and its processes."""

import asyncio
import contextlib
import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from helios_desktop.core.model.observation import Kind, Observation
from helios_desktop.core.model.timestamps import NS
from tests.tools.lab.cluster import Lab, Member
from tests.tools.lab.judge import Row
from tests.tools.lab.network import LAPTOP
from tests.tools.lab.replay import read_observations, replay

PATIENCE_S: Final = 60


async def until(what: str, is_true: Callable[[], object], state: Callable[[], object] = str) -> float:
    """Wait for a condition, and return the seconds. Raises `AssertionError` with the `state` if it does not come."""
    began = time.monotonic()
    while not is_true():
        assert time.monotonic() - began < PATIENCE_S, f"not within {PATIENCE_S} s: {what}. {state()}"
        await asyncio.sleep(0.25)
    return time.monotonic() - began


class Program:
    """One start of the program. Only with a terminal can it ask questions."""

    def __init__(self, lab: Lab, source: str, *, has_terminal: bool = False) -> None:
        self._lab = lab
        self._log = lab.folder / f"program{len(list(lab.folder.glob('program*.log'))) + 1}.log"
        self._log.touch()
        self._recording = self._log.with_suffix(".helios")
        self._began_ns = time.time_ns()
        command = lab.laptop.as_user(["helios-desktop", "record", source, f"--out={self._recording}"])
        # In its own session, like a user's. Otherwise Linux gives it and the whole lab one share of the processor.
        if not has_terminal:
            self.process = lab.spawn(LAPTOP, ["setsid", *command], self._log.name)
            return
        self._keyboard, terminal = os.openpty()
        self.process = subprocess.Popen(
            ["setsid", "--ctty", "ip", "netns", "exec", LAPTOP, *command],
            stdin=terminal,
            stdout=terminal,
            stderr=terminal,
        )
        asyncio.get_running_loop().add_reader(self._keyboard, self._keep_output)

    def _keep_output(self) -> None:
        with self._log.open("ab") as file:
            file.write(os.read(self._keyboard, 65536))

    def output(self) -> str:
        """Return all that it has printed."""
        return self._log.read_text(errors="replace")

    def last_words(self) -> str:
        """Return the end of its output, in one line."""
        return f"It printed: {' '.join(self.output().split())[-400:]}"

    async def answer(self, keys: str, count: int = 1) -> None:
        """Type when it asks for a password for the `count`th time."""
        await until("a question", lambda: self.questions() >= count, self.last_words)
        os.write(self._keyboard, keys.encode())

    def questions(self) -> int:
        """Return how often it has asked for a password."""
        lines = self.output().lower().splitlines()
        return sum("password" in line and line.rstrip().endswith(":") for line in lines)

    async def stop(self) -> None:
        """End it in order."""
        self.process.terminate()
        await self.end()

    async def end(self) -> None:
        """Wait until it has ended."""
        await until("its end", lambda: self.process.poll() is not None, self.last_words)
        assert "Traceback" not in self.output(), self.last_words()

    def observations(self) -> list[Observation]:
        """Return what it has recorded so far."""
        return read_observations(self._recording) if "connected; recording" in self.output() else []

    def rows(self) -> list[Row]:
        """Return what it has said, with seconds since its start."""
        return replay(self.observations(), self._began_ns)

    def _arrivals(self, since_ns: int) -> dict[str, int]:
        """Return when it first had both the status and the metrics of each member, by the member's id."""
        ids: dict[str, str] = {}
        with_metrics: set[str] = set()
        arrivals: dict[str, int] = {}
        for one in self.observations():
            if one.kind is Kind.REST and one.status == 200 and one.received_ns >= since_ns:
                if one.source.endswith("/maintenance/status"):
                    ids[one.observer] = json.loads(one.text)["response"]["header"]["member_id"]
                elif one.source.endswith("/metrics"):
                    with_metrics.add(one.observer)
                if one.observer in ids and one.observer in with_metrics:
                    arrivals.setdefault(ids[one.observer], one.received_ns)
        return arrivals

    async def hears(self, *members: Member) -> float:
        """Wait for a new status and new metrics of these members, by default all. Returns the seconds of that."""
        since_ns = time.time_ns()
        ids = {member.id for member in members or self._lab.members}
        what = f"the status and the metrics of {', '.join(map(str, members)) or 'all members'}"
        await until(what, lambda: ids <= self._arrivals(since_ns).keys(), self.last_words)
        arrivals = self._arrivals(since_ns)
        return (max(arrivals[one] for one in ids) - since_ns) / NS

    async def says(self, what: str, is_true: Callable[[Row], bool]) -> float:
        """Wait until it says something, and return the seconds."""
        return await until(what, lambda: any(map(is_true, self.rows()[-1:])), lambda: self.rows()[-1:])


def memory_of(process: int) -> bytes:
    """Return all that a process can write to."""
    parts = []
    with Path(f"/proc/{process}/mem").open("rb", buffering=0) as memory:
        for line in Path(f"/proc/{process}/maps").read_text().splitlines():
            span, rights, *_ = line.split()
            start, end = (int(address, 16) for address in span.split("-"))
            if rights.startswith("rw"):
                with contextlib.suppress(OSError):  # it was freed meanwhile
                    parts.append(os.pread(memory.fileno(), end - start, start))
    return b"".join(parts)
