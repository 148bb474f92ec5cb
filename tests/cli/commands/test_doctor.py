"""`doctor`: output, exit codes, and the test alert."""

import io
import json
import shlex
import sys
from pathlib import Path

import pytest
from aiohttp import web

from helios_desktop.cli.commands.doctor import doctor, send_test_alert
from helios_desktop.cli.diagnostics import DiagnosticStep
from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.settings_file import SettingsFile
from tests.support.alerts.receivers import KEY, Chat
from tests.support.alerts.receivers import chat as chat  # noqa: PLC0414 - a fixture
from tests.support.alerts.receivers import environment as environment  # noqa: PLC0414 - a fixture
from tests.support.settings import Follower


@pytest.fixture
def settings(tmp_path: Path) -> SettingsFile:
    return SettingsFile(tmp_path)


def test_doctor_prints_a_line_per_step_and_hints_below(settings: SettingsFile, tmp_path: Path) -> None:
    out = io.StringIO()
    settings.path.write_text("[windows]")
    assert doctor(settings, SavedClusters(tmp_path), as_json=False, out=out) == ExitCode.SUCCESS
    lines = out.getvalue().splitlines()
    assert lines[0].startswith("✓ Versions ")
    assert "  Helios Desktop " in lines[0]
    assert lines[-2].startswith("! Settings ")
    assert lines[-1].strip().startswith("See Settings…")


def test_unsupported_saved_cluster_is_noted(settings: SettingsFile, tmp_path: Path) -> None:
    out = io.StringIO()
    saved_clusters = SavedClusters(tmp_path)
    saved_clusters.save(SavedCluster(id="old", name="old", addresses=("ssh://cp1",)))
    saved_clusters.save(SavedCluster(id="prod", name="prod", addresses=("localhost:8080",)))

    doctor(settings, saved_clusters, as_json=True, out=out)

    record = json.loads(out.getvalue().splitlines()[-1])
    assert record["outcome"] == "note"
    assert record["text"] == "This installation cannot connect to 1 saved cluster."


def test_thresholds_are_listed(settings: SettingsFile, tmp_path: Path) -> None:
    out = io.StringIO()
    settings.path.write_text('[alerts.thresholds."raft1:8443"]\nlag = { above = 9 }\nlga = { above = 9 }\nterm = 5\n')

    assert doctor(settings, SavedClusters(tmp_path), as_json=True, out=out) == ExitCode.SUCCESS

    records = map(json.loads, out.getvalue().splitlines())
    valid, misspelt, malformed = (record for record in records if record["step"] == "threshold")
    assert (valid["outcome"], valid["text"]) == ("ok", "raft1:8443: Lag above 9.")
    assert misspelt["advice"].startswith("No data: ")
    assert malformed["text"].startswith("settings.toml, line 4: The threshold “term” is invalid.")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[recording]\nkeep_days = 30", "History is kept for 30 days, up to 2 GB per cluster."),
        ("", "History is kept for 365 days, up to 2 GB per cluster. This includes a limit that settings.toml no"),
        ("[recording]\nkeep_days = 1y", "No history is deleted while settings.toml has errors."),
    ],
)
def test_retention_in_force(
    settings: SettingsFile, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: str, expected: str
) -> None:
    monkeypatch.setattr("helios_desktop.cli.diagnostics.journal_folder", lambda: tmp_path / "journals")
    Follower(tmp_path, "[recording]\nkeep_days = 365").poll()
    settings.path.write_text(text)
    out = io.StringIO()

    doctor(settings, SavedClusters(tmp_path), as_json=True, out=out)

    (record,) = (record for record in map(json.loads, out.getvalue().splitlines()) if record["step"] == "retention")
    assert record["text"].startswith(expected)


def test_failed_step_exit_code_and_json(settings: SettingsFile, tmp_path: Path) -> None:
    out = io.StringIO()
    saved_clusters = SavedClusters(tmp_path)
    saved_clusters.path.write_text("[")
    assert doctor(settings, saved_clusters, as_json=True, out=out) == ExitCode.FAILURE
    records = [json.loads(line) for line in out.getvalue().splitlines()]
    assert [record["step"] for record in records] == [
        DiagnosticStep.VERSIONS,
        DiagnosticStep.QT,
        DiagnosticStep.RETENTION,
        DiagnosticStep.SETTINGS,
    ]
    assert records[-1] | {"took_s": 0} == {
        "type": "doctor",
        "step": "settings",
        "outcome": "failed",
        "took_s": 0,
        "text": "Cannot read profiles.toml, so there are no saved clusters.",
        "advice": records[-1]["advice"],
    }


@pytest.mark.slow
async def test_test_alert_output_and_exit_code(settings: SettingsFile) -> None:
    def command(code: str) -> str:
        return shlex.join([sys.executable, "-c", code])

    out = io.StringIO()
    settings.put(("alerts", "command"), command(""))
    assert await send_test_alert(settings, as_json=False, out=out) == ExitCode.SUCCESS
    assert out.getvalue().startswith("✓ Command ")
    out = io.StringIO()
    settings.put(("alerts", "command"), command("raise SystemExit(1)"))
    assert await send_test_alert(settings, as_json=True, out=out) == ExitCode.FAILURE
    record = json.loads(out.getvalue())
    assert record["type"] == "test_alert"
    assert record["step"] == "command"
    assert record["outcome"] == "failed"


async def test_test_alert_without_target_lists_settings_errors(settings: SettingsFile) -> None:
    settings.path.write_text('[alerts]\nwebhook = "chat.example.com"')
    with pytest.raises(CommandError, match=r"No alert webhook .* Line 2: “webhook” must be") as error:
        await send_test_alert(settings, as_json=False, out=io.StringIO())
    assert error.value.code is ExitCode.FAILURE


async def test_test_alert_posts_a_heartbeat_without_a_channel(settings: SettingsFile, chat: Chat) -> None:
    settings.put(("alerts", "heartbeat"), chat.url)
    out = io.StringIO()

    assert await send_test_alert(settings, as_json=False, out=out) == ExitCode.SUCCESS

    assert len(chat.paths) == 1
    assert chat.bodies.get_nowait() == {}
    assert out.getvalue().startswith("✓ Heartbeat ")
    assert "This arms the dead man's switch" in out.getvalue()
    assert KEY not in out.getvalue()


async def test_refused_heartbeat_fails_the_test_alert(settings: SettingsFile, chat: Chat) -> None:
    settings.put(("alerts", "webhook"), chat.url)
    settings.put(("alerts", "heartbeat"), chat.url)
    chat.responses.extend([web.Response(), web.Response(status=404)])
    out = io.StringIO()

    assert await send_test_alert(settings, as_json=True, out=out) == ExitCode.FAILURE

    records = [json.loads(line) for line in out.getvalue().splitlines()]
    assert [(record["step"], record["outcome"]) for record in records] == [("webhook", "ok"), ("heartbeat", "failed")]
    assert records[1]["text"] == "127.0.0.1 rejected the heartbeat (404 Not Found)."
    assert KEY not in out.getvalue()
