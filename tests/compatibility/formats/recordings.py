"""Write recordings, and the facts that every later release must find in them."""

import json
from collections.abc import Iterable
from pathlib import Path

from helios_desktop.cli.main import main
from helios_desktop.core.journal.files import new_recording, opened
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.reprocess import write_run
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.seek import state_at_time
from helios_protocol.timestamps import NS
from tests.replays.lab.replay import RECORDINGS, read_run
from tests.support.files import FIXTURES
from tests.support.reducer_driver import load_capture


def plain_facts(recording: Path) -> dict[str, object]:
    """Return rule-independent facts: the observation count, and the members and term near the start and at the end."""
    with opened(recording) as reader:
        first_ns, last_ns = reader.span_ns() or (0, 0)
        states = [state_at_time(reader, at_ns) for at_ns in (first_ns + 5 * NS, last_ns)]
        return {
            "observations": reader.extent().observations,
            "members": [list(state.members) for state in states],
            "terms": [state.term for state in states],
        }


def _write_recording(path: Path, observations: Iterable[Observation]) -> None:
    with new_recording(path) as new:
        end = write_run(Writer(new.connection), {"cluster": path.stem}, list(observations))
        new.finish(end.state.now_ns)


def write_recordings(folder: Path) -> None:
    """Write the recordings, and their facts in `recordings.json`.

    Each contains a leader failure, except the demo, which is included for its variety of event types.
    """
    etcd = read_run(RECORDINGS / "power-off-leader.json.xz")
    _write_recording(folder / "etcd.helios", etcd.product)
    # A part begins with a checkpoint, which later versions cannot simply restore.
    created_ns = etcd.truth.zero_ns
    since_ns = etcd.truth.zero_ns - 8 * NS
    save(folder / "etcd.helios", folder / "etcd-part.helios", created_ns, since_ns=since_ns)
    capture = FIXTURES / "captures" / "leader_stopped_election_upstream_wiring.jsonl"
    _write_recording(folder / "helios.helios", load_capture(capture))
    demo = ("--demo", "--seed", "1", "--random-faults", "--speed", "30", "--for", "6")
    assert main(("record", *demo, "--out", str(folder / "demo.helios"))) == 0

    facts = [f"{json.dumps(path.name)}: {json.dumps(plain_facts(path))}" for path in sorted(folder.glob("*.helios"))]
    (folder / "recordings.json").write_text("{\n" + ",\n".join(facts) + "\n}\n", "utf-8")
