"""Generate a release's fixtures: `python -m tests.compatibility.freeze`. Earlier fixtures never change."""

import json
import lzma
import sys
import tomllib
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from msgspec import Struct

from helios_desktop.cli.main import main
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.setting_schema import sections_of
from helios_desktop.core.config.settings import Settings
from helios_desktop.core.journal.files import new_recording, opened
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.model.observation import Observation
from helios_desktop.core.recordings.reprocess import write_run
from helios_desktop.core.recordings.saving import save
from helios_desktop.core.recordings.seek import state_at_time
from helios_desktop.core.system.version import program_version
from helios_desktop.plugins import register_plugins
from helios_desktop.service.config.schema import Config
from helios_gateway.accounts.account_database import AccountDatabase
from helios_gateway.accounts.accounts import AccountRole, Passwords
from helios_protocol.timestamps import NS
from helios_protocol.topics import Topic
from tests.replays.lab.replay import RECORDINGS, read_run
from tests.support.reducer_driver import load_capture

ROOT: Final = Path(__file__).parents[2]
RELEASES: Final = ROOT / "tests" / "fixtures" / "releases"
PASSWORD: Final = "only for this fixture"
_CLUSTER: Final = SavedCluster(
    id="orders",
    name="Orders",
    addresses=("etcds://10.0.0.1:2379", "etcds://10.0.0.2:2379"),
    username="ops",
    environment="PROD",
    colour="#c00000",
    ca_file="ca.crt",
    cert_file="client.crt",
    key_file="client.key",
    tls_server_name="etcd.example.com",
    insecure_skip_tls_verify=True,
    metrics_port=2381,
    allows_plain_text=True,
    topics=frozenset({Topic.STATUS}),
    opaque_token_life_s=60.0,
    login_path="/api/auth/login",
)


def project_version() -> str:
    """Return the version from `pyproject.toml`, its single source of truth."""
    return str(tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]["version"])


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


def _write_recordings(folder: Path) -> list[Path]:
    """Write the fixture recordings and return their paths.

    Each contains a leader failure, except the demo, which is included for its variety of event types.
    """
    etcd = read_run(RECORDINGS / "power-off-leader.json.xz")
    tests = ROOT / "tests"
    _write_recording(folder / "etcd.helios", etcd.product)
    # A part begins with a checkpoint, which later versions cannot simply restore.
    created_ns = etcd.truth.zero_ns
    since_ns = etcd.truth.zero_ns - 8 * NS
    save(folder / "etcd.helios", folder / "etcd-part.helios", created_ns, since_ns=since_ns)
    capture = tests / "fixtures" / "captures" / "leader_stopped_election_upstream_wiring.jsonl"
    _write_recording(folder / "helios.helios", load_capture(capture))
    demo = ("--demo", "--seed", "1", "--random-faults", "--speed", "30", "--for", "6")
    assert main(("record", *demo, "--out", str(folder / "demo.helios"))) == 0
    return sorted(folder.glob("*.helios"))


def _every_setting(root: type[Struct]) -> str:
    lines: list[str] = []
    for section in sections_of(root):
        lines += (f"[{section.name}]", *(line for setting in section.settings for line in setting.as_lines()))
    return "\n".join(lines) + "\n"


def freeze(target: Path) -> None:
    """Write the fixtures into a new folder."""
    with TemporaryDirectory() as name:
        scratch = Path(name)
        recordings = _write_recordings(scratch)
        with closing(AccountDatabase(scratch / "accounts.sqlite")) as accounts:
            accounts.add("ops", Passwords().hash(PASSWORD), AccountRole.ADMIN)
        clusters = SavedClusters(scratch)
        clusters.save(_CLUSTER)
        facts = [f"{json.dumps(path.name)}: {json.dumps(plain_facts(path))}" for path in recordings]
        target.mkdir(parents=True)
        for path in (*recordings, accounts.path):
            (target / f"{path.name}.xz").write_bytes(lzma.compress(path.read_bytes()))
        (target / clusters.path.name).write_bytes(clusters.path.read_bytes())
    (target / "settings.toml").write_text(_every_setting(Settings), "utf-8")
    (target / "gateway.toml").write_text(_every_setting(Config), "utf-8")
    (target / "recordings.json").write_text("{\n" + ",\n".join(facts) + "\n}\n", "utf-8")


if __name__ == "__main__":
    register_plugins()
    if program_version() != project_version():
        sys.exit(f"Version {program_version()} is installed, not {project_version()}. Install the project again.")
    if (RELEASES / project_version()).exists():
        sys.exit(f"Version {project_version()} has its fixtures. Raise the version in pyproject.toml first.")
    freeze(RELEASES / project_version())
