"""Clients that use the bare, a mistyped or a listed address of a recorder with several clusters."""

import dataclasses
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from helios_desktop import api
from helios_desktop.cli.exit_codes import CommandError, ExitCode
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.recordings.saving import save
from helios_desktop.service.service import app_hint
from helios_gateway.gateway import Gateway
from helios_protocol.endpoints import RecordingResult
from tests.support.command_line import run
from tests.support.journals import scenario, write_journal
from tests.support.recorder import running_recorder


@pytest.fixture
async def recorder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Gateway]:
    monkeypatch.chdir(tmp_path)
    async with running_recorder(tmp_path, monkeypatch, "orders", "eu/bill ing") as gateway:
        yield gateway


async def output_of(capsys: pytest.CaptureFixture[str], *arguments: str) -> tuple[int, str]:
    try:
        code = await run([*arguments, "--user", "admin"], {"HELIOS_PASSWORD": "admin123"})
    except CommandError as error:
        return error.code, capsys.readouterr().err + str(error)
    return code, "".join(capsys.readouterr())


@pytest.mark.slow
@pytest.mark.parametrize("command", ["status", "tail", "check", "fetch --out all.helios"])
@pytest.mark.parametrize("path", ["", "/clusters/order"])
async def test_command_lists_clusters(
    recorder: Gateway, capsys: pytest.CaptureFixture[str], command: str, path: str
) -> None:
    url = recorder.ports[""].url

    code, output = await output_of(capsys, *command.split(), url + path)

    assert code == ExitCode.USAGE
    assert f"{url}/clusters/orders, {url}/clusters/eu%2Fbill%20ing" in output


@pytest.mark.slow
async def test_api_needs_cluster_name(recorder: Gateway) -> None:
    url = recorder.ports[""].url
    with pytest.raises(api.ConnectError, match="several clusters"):
        async with api.connect(url, username="admin", password="admin123"):
            pass
    async with api.connect(f"{url}/clusters/eu%2Fbill%20ing", username="admin", password="admin123") as cluster:
        assert cluster.name == "eu/bill ing"


@pytest.mark.parametrize(
    ("names", "path"), [(["orders"], ""), (["eu/bill ing", "orders"], "/clusters/eu%2Fbill%20ing")]
)
def test_startup_hint_has_a_real_address(names: list[str], path: str) -> None:
    hint = app_hint("http://localhost:8080", names, "admin")

    assert hint.endswith(f"run: helios-desktop http://localhost:8080{path} --user admin")


@pytest.mark.slow
async def test_list_of_recorders_is_refused(recorder: Gateway, capsys: pytest.CaptureFixture[str]) -> None:
    url = recorder.ports[""].url

    code, output = await output_of(capsys, "status", f"{url},{url}/clusters/orders")

    assert code == ExitCode.USAGE
    assert "A recorder cannot be in a list of addresses" in output


@pytest.mark.slow
async def test_saved_address_keeps_its_cluster(recorder: Gateway, capsys: pytest.CaptureFixture[str]) -> None:
    SavedClusters().save(SavedCluster(id="old", name="Old", addresses=(recorder.ports[""].url,)))

    code, output = await output_of(capsys, "status", "Old")

    assert code == ExitCode.SUCCESS
    assert "Cluster: Old" in output
    assert "This address shows only orders. The recorder has other clusters" in output


@pytest.mark.slow
async def test_fetch_warns_of_partial_history(recorder: Gateway, capsys: pytest.CaptureFixture[str]) -> None:
    async def write_nothing(_path: Path, _since_ns: int, _until_ns: int) -> RecordingResult:
        return RecordingResult(has_data=False, is_partial=True)

    recorder.cluster.extensions = dataclasses.replace(recorder.cluster.extensions, write_recording=write_nothing)

    _code, output = await output_of(capsys, "fetch", recorder.ports[""].url + "/clusters/orders", "--out", "all.helios")

    assert output.count("may be incomplete") == 1


async def test_fetch_refuses_another_range(recorder: Gateway, capsys: pytest.CaptureFixture[str]) -> None:
    async def write_old_history(target: Path, _since_ns: int, _until_ns: int) -> RecordingResult:
        write_journal(journal := target.with_suffix(".journal"), scenario(5))
        save(journal, target, 0)
        return RecordingResult(has_data=True)

    recorder.cluster.extensions = dataclasses.replace(recorder.cluster.extensions, write_recording=write_old_history)

    url = recorder.ports[""].url + "/clusters/orders"
    code, output = await output_of(capsys, "fetch", url, "--since", "1m", "--out", "old.helios")

    assert code == 1
    assert "outside the requested time range" in output
