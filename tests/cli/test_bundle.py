"""A bug report is useful, and contains no secrets."""

import logging
import zipfile
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from helios_desktop.cli.bundle import RECORDING, entries, write_bundle
from helios_desktop.cli.diagnostics import Machine, examine
from helios_desktop.core.journal.database import open_journal
from helios_desktop.core.journal.recording import RecordingError, open_reader
from helios_desktop.core.journal.writer import Writer
from helios_desktop.core.system.atomic_file import ExportError
from helios_desktop.core.system.log_file import logging_to
from tests.core.journal.stream import ObservationStream

SECRETS = tuple(f"s3cret{number:02}" for number in range(27))
HOST = "raft1.example.com"

PROFILES = """
# {0}
[profiles.{1}]
name = "{2}"
addresses = ["https://{host}:8443", "https://ada:{3}@{host}:8444", "https://{host}:8445/?token={4}", "{5} {6}"]
username = "{7}"
group = "{8}"
environment = "{9}"
ca_file = "/home/{10}/ca.pem"
login_path = "/{11}"
"""
SETTINGS = """
# {12}
{13} = "{14}"
[window]
theme = "{15}"
times = "local"
[alerts]
webhook = "https://{host}/hooks/{25}"
command = "page --key {26}"
[recording]
keep_days = 30
[graphs]
thresholds = {{ {16} = 50.0 }}
[shortcuts]
"{17}" = "{18}"
"""


@pytest.fixture
def secretive(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> Machine:
    """Return a machine with secrets in all files, settings and variables that a user can write."""
    machine.profiles.path.parent.mkdir()
    machine.profiles.path.write_text(PROFILES.format(*SECRETS, host=HOST))
    machine.settings.path.write_text(SETTINGS.format(*SECRETS, host=HOST))
    machine.journals.mkdir()
    (machine.journals / f"{SECRETS[19]}.journal").write_text(SECRETS[20])
    monkeypatch.setenv("HELIOS_PASSWORD", SECRETS[21])
    monkeypatch.setenv("HELIOS_TOKEN", SECRETS[22])
    with logging_to(machine.faults.log, "info"):
        logging.getLogger("helios_desktop.test").info("cannot reach %s: %s", HOST, SECRETS[24])
        try:
            fail(SECRETS[23])
        except ValueError as error:
            machine.faults.report(error, lambda _sentence: None)
    return machine


def fail(password: str) -> None:
    raise ValueError(f"cannot read {password!r} of {HOST}")


async def report(machine: Machine, path: Path, *, has_hosts: bool) -> dict[str, str]:
    """Write the bug report, and return its files."""
    write_bundle(path, entries(machine, [result async for result in examine(machine)], has_hosts=has_hosts))
    with zipfile.ZipFile(path) as packed:
        return {name: packed.read(name).decode() for name in packed.namelist()}


@pytest.mark.parametrize("has_hosts", [False, True])
async def test_bug_report_contains_no_secrets(secretive: Machine, tmp_path: Path, has_hosts: bool) -> None:
    assert len(secretive.profiles.list()) == 1, "the settings file is valid"
    read = await report(secretive, tmp_path / "report.zip", has_hosts=has_hosts)
    whole = "\n".join([*read, *read.values()]).lower()
    assert [secret for secret in SECRETS if secret in whole] == []
    assert (HOST in whole) is has_hosts
    assert "s3cret" not in (tmp_path / "report.zip").read_bytes().decode("latin-1")


async def test_bug_report_has_settings_versions_log_and_crashes(secretive: Machine, tmp_path: Path) -> None:
    read = await report(secretive, tmp_path / "report.zip", has_hosts=False)
    settings = msgspec.json.decode(read["settings.json"])
    assert settings["recording.keep_days"] == 30
    assert settings["window.times"] == "local"
    (cluster,) = msgspec.json.decode(read["clusters.json"])
    assert cluster["gateways"] == ["https, another host", "invalid address", "invalid address", "invalid address"]
    assert "username" in cluster["changed"]
    assert msgspec.json.decode(read["versions.json"])["packages"]["aiohttp"] == "3.13"
    assert len(read["doctor.jsonl"].splitlines()) == 11
    assert 'cannot reach "1": "2"' in read["log.txt"]
    (crash,) = (text for name, text in read.items() if name.startswith("crash-"))
    assert "ValueError\n" in crash
    assert "test_bundle.py:" in crash


async def test_recording_is_included_only_on_request(machine: Machine, tmp_path: Path) -> None:
    assert RECORDING not in {entry.name for entry in entries(machine, ())}
    (tmp_path / "notes.txt").write_text("hunter2")
    with pytest.raises(RecordingError):
        entries(machine, (), recording=tmp_path / "notes.txt")


def test_open_recording_is_included_completely(machine: Machine, tmp_path: Path) -> None:
    path = tmp_path / "live.helios"
    with closing(open_journal(path)) as connection:
        writer = Writer(connection)
        writer.begin_run(1, 1, "test", 1)
        writer.write(ObservationStream().frames(3))
        write_bundle(tmp_path / "report.zip", entries(machine, (), recording=path))
    with zipfile.ZipFile(tmp_path / "report.zip") as packed:
        packed.extract(RECORDING, tmp_path / "read")
    with open_reader(tmp_path / "read" / RECORDING) as reader:
        assert reader.extent().observations == 3


def test_bug_report_does_not_overwrite_the_recording(machine: Machine, tmp_path: Path) -> None:
    path = tmp_path / "a.helios"
    with closing(open_journal(path)) as connection:
        Writer(connection).begin_run(1, 1, "test", 1)
    before = path.read_bytes()
    with pytest.raises(ExportError, match="is the source recording"):
        write_bundle(path, entries(machine, (), recording=path))
    assert path.read_bytes() == before


def test_failed_bug_report_leaves_no_file(machine: Machine, tmp_path: Path) -> None:
    with pytest.raises(ExportError, match="folder does not exist"):
        write_bundle(tmp_path / "nowhere" / "report.zip", entries(machine, ()))
    assert not (tmp_path / "nowhere").exists()
