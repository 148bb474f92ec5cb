"""`tail` prints the monitor's own requests only if `--type` names them."""

import json
from pathlib import Path

import pytest

from helios_desktop.cli.commands.tail import TailOptions, tail, tail_recording
from helios_desktop.core.model.event_filter import EventFilter
from helios_desktop.core.model.observation import Kind, Observation, Phase
from helios_protocol.subscription import subscribe_frame
from helios_protocol.topics import Topic
from helios_system.tasks import in_background
from tests.support.journals import write_journal
from tests.support.scripted_monitor import OBSERVER, START_NS, STATUS, OutputStream, monitor_of, phase
from tests.support.waiting import until

FRAME = subscribe_frame(frozenset(Topic))
SCRIPT = [
    phase(Phase.LIVE),
    Observation(OBSERVER, 1, START_NS, Kind.SENT, FRAME),
    Observation(OBSERVER, 1, START_NS, Kind.FRAME, FRAME),  # the gateway's echo
    Observation(OBSERVER, 1, START_NS, Kind.FRAME, STATUS),
]


@pytest.mark.slow
@pytest.mark.parametrize("is_live", [False, True])
@pytest.mark.parametrize(("types", "expected"), [(None, [False]), (frozenset({"subscribe"}), [True, False])])
async def test_request_needs_type(
    out: OutputStream,
    err: OutputStream,
    tmp_path: Path,
    *,
    is_live: bool,
    types: frozenset[str] | None,
    expected: list[bool],
) -> None:
    options = TailOptions(as_json=True, events=EventFilter(types=types))

    if is_live:
        async with in_background(tail(monitor_of(*SCRIPT), options, out=out, err=err, colour=False), "tail"):
            await until(lambda: "unknown type" in out.getvalue())
    else:
        write_journal(tmp_path / "a.journal", SCRIPT)
        await tail_recording(tmp_path / "a.journal", options, out=out, err=err, colour=False)

    records = [record for record in map(json.loads, out.getvalue().splitlines()) if record["type"] == "subscribe"]
    assert [record["summary"].startswith("Helios Desktop requested") for record in records] == expected
