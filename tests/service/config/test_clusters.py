"""`--check-config` resolves the clusters as a start does."""

import asyncio
import socket
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import platformdirs
import pytest

from helios_desktop.core.config.resolve import SourceOptions
from helios_desktop.etcd.live import local_config
from helios_desktop.service.config.loader import ConfigError, read_config
from helios_desktop.service.service import check_sources
from tests.support.systems import DATA_HOME


@pytest.fixture(autouse=True)
def user_folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(platformdirs, "user_config_dir", lambda *_args, **_options: str(tmp_path))
    monkeypatch.setenv(DATA_HOME, str(tmp_path))


def check(file: Path, section: str, access: SourceOptions | None = None) -> None:
    file.write_text(f"[cluster]\n{section}\n\n[server]\nport = 0\n")
    check_sources(read_config(file, {}, {}), {}, access or SourceOptions())


@pytest.mark.parametrize(
    ("section", "error"),
    [
        ('sources = ["127.0.0.1::1"]', "line 2: [cluster] sources, entry 1 (“127.0.0.1::1”): Invalid address"),
        ('sources = [\n"127.0.0.1:1",\n# "prod",\n"prod",\n]', "line 5: [cluster] sources, entry 2 (“prod”): No saved"),
        (
            'sources = ["127.0.0.1:1",\n"127.0.0.1:1"]',
            "line 3: [cluster] sources, entry 2 (“127.0.0.1:1”): two clusters",
        ),
        ('sources = ["ada:hunter2@127.0.0.1:1"]', "line 2: [cluster] sources, entry 1: An address must not"),
        ('sources = ["127.0.0.1:1", "ssh://one"]', "line 2: [cluster] sources, entry 2 (“ssh://one”): Unsupported"),
        ('sources = ["127.0.0.1:1"]\nnats = "http://127.0.0.1:2"', "line 3: [cluster] nats: "),
    ],
)
def test_error_names_file_line_and_entry(tmp_path: Path, section: str, error: str) -> None:
    file = tmp_path / "gateway.toml"

    with pytest.raises(ConfigError) as refusal:
        check(file, section)

    assert str(refusal.value).startswith(f"{file}, {error}")
    assert "hunter2" not in str(refusal.value)


def test_error_names_the_line_of_a_saved_address(tmp_path: Path) -> None:
    (tmp_path / "profiles.toml").write_text('[profiles.prod]\nname = "prod"\naddresses = ["localhost: 8080"]\n')

    with pytest.raises(ConfigError, match=r"entry 1 \(“prod”\): .*profiles.toml, line 3: Address 1: The port"):
        check(tmp_path / "gateway.toml", 'sources = ["prod"]')


@pytest.mark.parametrize("option", ["password_file", "token_file", "ca_file", "cert_file"])
def test_unusable_file_fails_the_check(tmp_path: Path, option: str) -> None:
    files: dict[str, Any] = {option: tmp_path / "absent"}

    with pytest.raises(ConfigError, match=r"line 2: .* entry 1 .*: Cannot read .*absent"):
        check(tmp_path / "gateway.toml", 'sources = ["https://127.0.0.1:1"]', SourceOptions(username="ada", **files))


def test_unusable_credential_fails_the_check(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    (tmp_path / "profiles.toml").write_text('[profiles.prod]\nname = "prod"\naddresses = ["127.0.0.1:1"]\n')
    (tmp_path / "prod.token").write_text("token", "utf-16")

    with pytest.raises(ConfigError, match="credential of “prod” is unusable"):
        check(tmp_path / "gateway.toml", 'sources = ["prod"]')


def test_check_does_not_probe_for_a_local_etcd(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_config, "_find_running", AsyncMock(side_effect=ConnectionError))

    check(tmp_path / "gateway.toml", 'sources = ["etcd"]')

    with pytest.raises(ConnectionError):
        asyncio.run(local_config.local_access({}, searches_files=True))


def test_check_neither_connects_nor_writes(tmp_path: Path) -> None:
    file = tmp_path / "gateway.toml"

    with socket.create_server(("127.0.0.1", 0)) as listener:
        check(file, f'sources = ["127.0.0.1:{listener.getsockname()[1]}"]')

        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert list(tmp_path.iterdir()) == [file]


def save_prod(folder: Path, address: str = "https://127.0.0.1:1") -> None:
    entry = f'name = "prod"\naddresses = ["{address}"]\nusername = "ada"'
    (folder / "profiles.toml").write_text(f"[profiles.prod]\n{entry}\n")


@pytest.mark.parametrize("address", ["https://127.0.0.1:1", "etcd://127.0.0.1:1"])
def test_check_outside_the_unit_needs_no_password(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, address: str
) -> None:
    save_prod(tmp_path, address)

    check(tmp_path / "gateway.toml", 'sources = ["prod"]')

    assert "credential prod.password or prod.token" in caplog.text


def test_missing_credential_fails_the_check_inside_the_unit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    save_prod(tmp_path)
    (tmp_path / "prdo.password").write_text("correct horse")

    with pytest.raises(ConfigError, match=r"login at prod is incomplete.* credential prod\.password"):
        check(tmp_path / "gateway.toml", 'sources = ["prod"]')


@pytest.mark.parametrize("source", ["prod", "127.0.0.1:1"])
def test_user_that_no_credential_can_serve_fails_the_check(tmp_path: Path, source: str) -> None:
    save_prod(tmp_path)

    with pytest.raises(ConfigError, match="is incomplete"):
        check(tmp_path / "gateway.toml", f'sources = ["{source}"]', SourceOptions(username="grace"))


@pytest.mark.parametrize("option", ["password_file", "token_file", "ca_file", "cert_file", "key_file"])
def test_check_skips_files_of_the_unit(tmp_path: Path, caplog: pytest.LogCaptureFixture, option: str) -> None:
    save_prod(tmp_path)
    files: dict[str, Any] = {option: Path("/run/credentials/absent.service/secret")}
    if option == "key_file":
        files["cert_file"] = tmp_path / "client.crt"

    check(tmp_path / "gateway.toml", 'sources = ["prod"]', SourceOptions(**files))

    assert "secret was not checked" in caplog.text
