"""NATS connection settings for gateways that share observations."""

from pathlib import Path

import pytest

from helios_desktop.core.config.secrets import Secrets, ServiceCredentials
from helios_desktop.service.recorder.nats.connection_config import resolve_nats_config

pytestmark = pytest.mark.slow


@pytest.fixture
def secrets(tmp_path: Path) -> Secrets:
    (tmp_path / "nats.password").write_text("correct horse")
    (tmp_path / "nats.token").write_text("battery staple")
    return Secrets(lambda: ServiceCredentials(tmp_path))


async def test_service_credentials_apply_to_url_user(secrets: Secrets) -> None:
    with_user = await resolve_nats_config("nats://gateway@10.0.0.1:4222", secrets)
    assert with_user.servers == ("nats://10.0.0.1:4222",)
    assert with_user.user == "gateway"
    assert with_user.password == "correct horse"
    assert with_user.token == ""
    assert (await resolve_nats_config("10.0.0.1:4222", secrets)).token == "battery staple"


@pytest.mark.parametrize("password", ["secret", "sec/ret", "sec#ret", "sec[ret"])
async def test_address_with_a_password_is_refused(secrets: Secrets, password: str) -> None:
    with pytest.raises(ValueError, match=r"store it as the credential nats\.password"):
        await resolve_nats_config(f"nats://gateway:{password}@10.0.0.1", secrets)


@pytest.mark.parametrize("address", ["nats://a:99999", "nats://a:port", "nats://[::1", "http://a", "a 4222"])
async def test_invalid_address_is_refused_at_the_start(secrets: Secrets, address: str) -> None:
    with pytest.raises(ValueError, match="is not a NATS address"):
        await resolve_nats_config(address, secrets)


async def test_each_of_three_servers_keeps_a_copy(secrets: Secrets) -> None:
    assert (await resolve_nats_config("nats://a,nats://b,nats://c", secrets)).replicas == 3
    assert (await resolve_nats_config("nats://a,nats://b", secrets)).replicas == 1
