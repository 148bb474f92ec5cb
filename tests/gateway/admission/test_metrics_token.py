"""The static token that Prometheus uses to scrape metrics."""

from pathlib import Path

import aiohttp
import pytest

from helios_desktop.service.config.schema import AccessSettings, Config
from helios_gateway.admission.metrics_token import MetricsTokenError, read_metrics_token
from tests.service.running_service import Running, running
from tests.support.systems import NO_SUCH_FILE, posix_files

TOKEN, NEXT_TOKEN = "a" * 32, "b" * 32


def write(path: Path, text: str, mode: int = 0o640) -> str:
    path.write_text(f"{text}\n")
    path.chmod(mode)
    return str(path)


async def status(service: Running, token: str, path: str = "/metrics") -> int:
    async with service.http.get(f"{service.url}{path}", headers={"Authorization": f"Bearer {token}"}) as response:
        return response.status


async def test_token_is_metrics_only_and_reloadable(tmp_path: Path) -> None:
    file = tmp_path / "token"
    async with running() as item:
        item.result.append(Config(access=AccessSettings(metrics_token_file=write(file, TOKEN))))
        item.service.reload()
        assert [await status(item, token) for token in (TOKEN, "", TOKEN[1:], "ä" * 32)] == [200, 401, 401, 401]
        assert await status(item, TOKEN, "/admin/cluster/status") == 401
        with pytest.raises(aiohttp.WSServerHandshakeError, match="401"):
            await item.http.ws_connect(f"{item.url}/ws/cluster?token={TOKEN}")
        assert TOKEN not in repr(item.gateway.access.rules)
        write(file, NEXT_TOKEN)
        item.service.reload()
        assert [await status(item, token) for token in (TOKEN, NEXT_TOKEN)] == [401, 200]
        write(file, "")
        item.service.reload()
        assert [await status(item, token) for token in ("", NEXT_TOKEN)] == [401, 200]


def test_token_saved_on_windows(tmp_path: Path) -> None:
    file = write(tmp_path / "token", "")
    Path(file).write_bytes(f"{TOKEN}\r\n".encode("utf-8-sig"))
    assert read_metrics_token(file) == TOKEN

    Path(file).write_bytes(f"{TOKEN}\r\n".encode("utf-16"))
    with pytest.raises(MetricsTokenError, match="save it as UTF-8"):
        read_metrics_token(file)


def test_token_from_systemd_credential(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CREDENTIALS_DIRECTORY", str(tmp_path))
    assert read_metrics_token("") == ""
    write(tmp_path / "metrics-token", TOKEN, 0o400)
    assert read_metrics_token("") == TOKEN


@pytest.mark.parametrize(
    ("text", "mode", "advice"),
    [("SECRET", 0o600, "openssl rand"), pytest.param(f"SECRET{TOKEN}", 0o644, "chmod o=", marks=posix_files)],
)
def test_short_or_public_token_is_refused(tmp_path: Path, text: str, mode: int, advice: str) -> None:
    with pytest.raises(MetricsTokenError, match=advice) as exc_info:
        read_metrics_token(write(tmp_path / "token", text, mode))
    assert "SECRET" not in str(exc_info.value)


@pytest.mark.parametrize(("name", "reason"), [("missing", NO_SUCH_FILE), (".", "not a regular file")])
def test_token_that_cannot_be_read_is_an_error(tmp_path: Path, name: str, reason: str) -> None:
    with pytest.raises(MetricsTokenError, match=reason):
        read_metrics_token(str(tmp_path / name))
