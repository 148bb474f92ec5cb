"""Addresses and credentials from the command line, saved clusters, keyring and environment."""

import socket
from pathlib import Path
from typing import Any

import pytest
import trustme
from msgspec.structs import replace

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.credential_store import CredentialStore
from helios_desktop.core.config.resolve import (
    InvalidSourceError,
    ResolveError,
    SourceOptions,
    copy_name,
    resolve_cluster,
)
from helios_desktop.core.config.saved_clusters import SavedCluster, SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.sources.net.credentials import Credentials
from helios_desktop.core.sources.net.endpoint import Question
from helios_protocol.endpoints import cluster_path
from helios_protocol.topics import Topic

PROD = SavedCluster(
    id="prod",
    name="Production",
    addresses=("https://raft.example.com:8443",),
    username="ops",
    environment="PROD",
    topics=frozenset({Topic.STATUS}),
    opaque_token_life_s=60.0,
)


class User:
    """A user with no saved clusters or secrets. `questions` records the prompts shown."""

    def __init__(self, folder: Path) -> None:
        self.saved_clusters = SavedClusters(folder)
        self.secrets = Secrets(lambda: None)
        self.environment: dict[str, str] = {}
        self.questions: list[str] = []
        self.has_terminal = True

    async def answer(self, question: Question) -> str | None:
        """Answer a prompt."""
        self.questions.append(question.text)
        return "typed"

    async def find(self, name: str = "", **options: Any) -> ClusterConfig:
        """Resolve a source to its cluster configuration."""
        prompt = self.answer if self.has_terminal else None
        return await resolve_cluster(
            SourceOptions(name=name, **options),
            saved_clusters=self.saved_clusters,
            secrets=self.secrets,
            environment=self.environment,
            prompt=prompt,
        )

    async def refusal(self, name: str = "", **options: Any) -> ResolveError:
        """Return the error from resolving a source, and assert that it does not leak the test password."""
        with pytest.raises(ResolveError) as caught:
            await self.find(name, **options)
        assert "hunter2" not in str(caught.value)
        return caught.value


@pytest.fixture
def user(tmp_path: Path) -> User:
    return User(tmp_path)


async def test_url_with_username_prompts_for_password(user: User) -> None:
    config = await user.find("localhost:8080", username="ops")
    assert config.name == "localhost:8080"
    assert config.address.http_url("") == "http://localhost:8080"
    assert config.credentials.username == "ops"
    assert config.credentials.password == "typed"
    assert user.questions == ["Password for ops at localhost:8080:"]


async def test_saved_cluster_provides_settings_and_password(user: User) -> None:
    user.saved_clusters.save(PROD)
    await CredentialStore(user.secrets).save(PROD, Credentials(PROD.username, "kept"))
    config = await user.find("Production")
    assert config.name == "Production"
    assert config.environment == "PROD"
    assert config.topics == frozenset(Topic)  # the saved toggles apply only to the window
    assert config.address.host_and_port == "raft.example.com:8443"
    assert config.opaque_token_life_s == 60.0
    assert config.credentials.username == "ops"
    assert config.credentials.password == "kept"
    assert user.questions == []


async def test_saved_cluster_takes_precedence_over_address(user: User) -> None:
    user.saved_clusters.save(SavedCluster(id="x", name="localhost:1", addresses=("localhost:2",), username="ops"))
    assert (await user.find("localhost:1")).address.port == 2


async def test_precedence_of_password_sources(user: User, tmp_path: Path) -> None:
    user.saved_clusters.save(PROD)
    await CredentialStore(user.secrets).save(PROD, Credentials(PROD.username, "kept"))
    user.environment["HELIOS_PASSWORD"] = "from the environment"
    assert (await user.find("Production")).credentials.password == "from the environment"
    file = tmp_path / "password"
    file.write_bytes(b"from a file\r\nsecond line\n")
    assert (await user.find("Production", password_file=file)).credentials.password == "from a file"


async def test_env_password_ignored_for_anonymous_etcd(user: User) -> None:
    user.environment["HELIOS_PASSWORD"] = "for another cluster"
    assert (await user.find("etcd://localhost:2379")).credentials == Credentials()


async def test_saved_password_is_not_used_for_another_user(user: User) -> None:
    user.saved_clusters.save(PROD)
    await CredentialStore(user.secrets).save(PROD, Credentials(PROD.username, "kept"))
    config = await user.find("Production", username="guest")
    assert config.credentials.username == "guest"
    assert config.credentials.password == "typed"


@pytest.mark.parametrize("username", ["", "ops"])
async def test_token_without_password(user: User, tmp_path: Path, username: str) -> None:
    user.environment["HELIOS_TOKEN"] = "t1"
    config = await user.find("localhost:8080", username=username)
    assert config.credentials.token == "t1"
    assert config.credentials.has_login is False
    file = tmp_path / "token"
    file.write_text("t2\n")
    config = await user.find("localhost:8080", username=username, token_file=file)
    assert config.credentials.token == "t2"
    assert user.questions == []


@pytest.mark.parametrize(
    "text", ["Bearer t2", "\ufeffAuthorization: Bearer t2\r\n", "\n'Bearer t2'  \nsecond line\n", '"t2"']
)
async def test_token_file_may_contain_a_pasted_header(user: User, tmp_path: Path, text: str) -> None:
    file = tmp_path / "token"
    file.write_bytes(text.encode())
    assert (await user.find("localhost:8080", token_file=file)).credentials.token == "t2"
    user.environment["HELIOS_TOKEN"] = text.partition("\r")[0].strip("\n").partition("\n")[0]
    assert (await user.find("localhost:8080")).credentials.token == "t2"


async def test_token_file_without_token_is_refused(user: User, tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text("Bearer \n")
    assert "is empty" in str(await user.refusal("localhost:8080", token_file=file))


async def test_tls_server_name_from_option_or_saved_cluster(user: User) -> None:
    user.saved_clusters.save(replace(PROD, tls_server_name="saved.example.com"))
    assert (await user.find("Production")).tls.server_name == "saved.example.com"
    config = await user.find("Production", tls_server_name="https://GW.example.com:8443/")
    assert config.tls.server_name == "gw.example.com"
    assert (await user.find("https://localhost", username="ops", tls_server_name="gw")).tls.server_name == "gw"
    assert "has no effect" in str(await user.refusal("localhost:8443", username="ops", tls_server_name="gw"))
    assert "is not a TLS server name" in str(await user.refusal("Production", tls_server_name="a/b?c"))


async def test_token_and_password_together(user: User) -> None:
    user.environment |= {"HELIOS_TOKEN": "t1", "HELIOS_PASSWORD": "p1"}
    credentials = (await user.find("localhost:8080", username="ops")).credentials
    assert credentials.username == "ops"
    assert credentials.password == "p1"
    assert credentials.token == "t1"
    assert (await user.find("localhost:8080")).credentials.token == "t1"


async def test_only_username_requires_password(user: User) -> None:
    assert (await user.find("localhost:8080")).credentials == Credentials()
    assert (await user.find("localhost:8080", username="ops")).credentials.password == "typed"


async def test_missing_username_or_password_is_a_usage_error(user: User) -> None:
    user.has_terminal = False
    silent = await user.refusal("localhost:8080", username="ops")
    assert isinstance(silent, InvalidSourceError)
    assert "HELIOS_PASSWORD" in str(silent)
    user.environment["HELIOS_PASSWORD"] = "hunter2"
    assert "needs a username" in str(await user.refusal("localhost:8080"))


@pytest.mark.parametrize(
    "url",
    [
        "http://ops:hunter2@localhost:8080",
        "ops:hunter2@localhost:8080",
        "ws://localhost:8080/ws/cluster?token=hunter2",
        "localhost:8080?token=hunter2",
        "ftp://localhost",
        "localhost:99999",
    ],
)
async def test_invalid_address_or_secret_in_url_is_refused(user: User, url: str) -> None:
    assert isinstance((await user.refusal(url, username="ops")), InvalidSourceError)
    assert user.questions == []


@pytest.mark.parametrize(("ip", "is_local"), [("127.0.1.1", True), ("::1", True), ("10.0.0.1", False)])
async def test_local_host_is_detected_by_ip(
    user: User, monkeypatch: pytest.MonkeyPatch, ip: str, is_local: bool
) -> None:
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_host, **_kind: [(0, 0, 0, "", (ip, 8080))])
    for name in ("raft.example.com", "localhost"):
        if is_local:
            assert not (await user.find(f"http://{name}:8080", username="ops")).allows_plain_text
        else:
            assert "--allow-plain-text" in str(await user.refusal(f"http://{name}:8080", username="ops"))


@pytest.mark.parametrize("url", ["http://raft.example.com:8080", "ws://10.0.0.1:8080"])
async def test_unencrypted_secret_needs_permission(user: User, monkeypatch: pytest.MonkeyPatch, url: str) -> None:
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_host, **_kind: [(0, 0, 0, "", ("10.0.0.1", 8080))])
    refusal = await user.refusal(url, username="ops")
    assert isinstance(refusal, InvalidSourceError)
    assert "--allow-plain-text" in str(refusal)
    assert user.questions == []
    assert (await user.find(url)).credentials.is_anonymous
    user.environment["HELIOS_TOKEN"] = "t1"
    assert "--allow-plain-text" in str(await user.refusal(url))
    assert (await user.find(url, username="ops", allows_plain_text=True)).allows_plain_text
    user.saved_clusters.save(
        SavedCluster(id="lab", name="Lab", addresses=(url,), username="ops", allows_plain_text=True)
    )
    assert (await user.find("Lab")).allows_plain_text


async def test_unknown_saved_cluster_lists_the_existing_ones(user: User) -> None:
    assert "There are no saved clusters" in str(await user.refusal("Prodction"))
    user.saved_clusters.save(PROD)
    refusal = await user.refusal("Prodction")
    assert isinstance(refusal, InvalidSourceError)
    assert "Saved clusters: Production" in str(refusal)


async def test_invalid_profiles_file_does_not_affect_urls(user: User) -> None:
    user.saved_clusters.path.write_text("[profiles.prod\n")
    refusal = await user.refusal("Production")
    assert type(refusal) is ResolveError
    assert f"{user.saved_clusters.path}, line 1" in str(refusal)
    assert (await user.find("localhost:8080", username="ops")).address.port == 8080
    assert user.saved_clusters.path.read_text("utf-8") == "[profiles.prod\n"


async def test_missing_empty_and_binary_secret_files_are_errors(user: User, tmp_path: Path) -> None:
    empty = tmp_path / "empty"
    binary = tmp_path / "binary"
    empty.write_text("\nhunter2")
    binary.write_bytes(b"\xff\xfe\x00")
    for path, message in ((tmp_path / "absent", "Cannot read"), (empty, "is empty"), (binary, "save it as UTF-8")):
        refusal = await user.refusal("localhost:8080", username="ops", password_file=path)
        assert type(refusal) is ResolveError
        assert message in str(refusal)
        assert str(path) in str(refusal)


async def test_ca_file_replaces_system_certificates(user: User, tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"
    trustme.CA().cert_pem.write_to_path(str(authority))
    config = await user.find("https://localhost:8443", username="ops", ca_file=authority)
    assert len(config.tls.context().get_ca_certs()) == 1
    none = tmp_path / "none.pem"
    none.write_text("no certificate")
    assert "no certificates" in str(await user.refusal("https://localhost", username="ops", ca_file=none))
    absent = await user.refusal("https://localhost", username="ops", ca_file=tmp_path / "absent")
    assert type(absent) is ResolveError
    http_error = await user.refusal("http://localhost", username="ops", ca_file=authority)
    assert isinstance(http_error, InvalidSourceError)


async def test_end_of_input_at_the_prompt_is_a_usage_error(user: User, monkeypatch: pytest.MonkeyPatch) -> None:
    async def end(_question: Question) -> None:
        return None

    monkeypatch.setattr(user, "answer", end)
    assert isinstance((await user.refusal("localhost:8080", username="ops")), InvalidSourceError)


# Several gateways


async def test_several_gateways_in_one_source(user: User) -> None:
    config = await user.find("localhost:8080,localhost:8081,https://b.example.com", username="ops")
    assert [address.name for address in config.addresses] == ["localhost:8080", "localhost:8081", "b.example.com:443"]
    assert config.name == "localhost:8080 + 2"
    assert user.questions == ["Password for ops at localhost:8080 + 2:"]
    assert config.saved_id == ""


async def test_saved_cluster_with_several_gateways_and_login_path(user: User) -> None:
    hosts = ("https://a.example.com", "https://b.example.com:8443")
    user.saved_clusters.save(
        SavedCluster(id="prod", name="Production", addresses=hosts, username="ops", login_path="/api/auth/login")
    )
    config = await user.find("Production")
    assert [address.name for address in config.addresses] == ["a.example.com:443", "b.example.com:8443"]
    assert config.name == "Production"
    assert config.saved_id == "prod"
    assert config.login_path == "/api/auth/login"


async def test_error_names_the_invalid_gateway(user: User) -> None:
    twice = await user.refusal("localhost:1,localhost:1", username="ops")
    assert isinstance(twice, InvalidSourceError)
    assert "Address 2" in str(twice)
    http_error = await user.refusal("https://a.example.com,http://b.example.com:80", username="ops")
    assert isinstance(http_error, InvalidSourceError)
    assert "b.example.com:80" in str(http_error)
    assert "a.example.com" not in str(http_error)
    user.saved_clusters.save(SavedCluster(id="lab", name="Lab", addresses=("localhost:1", "ftp://b"), username="ops"))
    assert "Address 2: " in str(await user.refusal("Lab"))


async def test_ca_file_needs_an_encrypted_gateway(user: User, tmp_path: Path) -> None:
    authority = tmp_path / "ca.pem"
    trustme.CA().cert_pem.write_to_path(str(authority))
    config = await user.find("localhost:1,https://localhost:2", username="ops", ca_file=authority)
    assert config.tls.ca_file == str(authority)
    http_error = await user.refusal("localhost:1,localhost:2", username="ops", ca_file=authority)
    assert "http://localhost:1, http://localhost:2" in str(http_error)


async def test_etcdctl_variables_apply_to_endpoint(user: User, caplog: pytest.LogCaptureFixture) -> None:
    user.environment["ETCDCTL_INSECURE_SKIP_TLS_VERIFY"] = "true"
    assert not (await user.find("https://one:8443", username="ops")).skips_verify
    assert not (await user.find("http://one:2379")).skips_verify
    assert not caplog.text
    config = await user.find("one:2379")
    assert str(config.address) == "etcds://one:2379"
    assert config.skips_verify is True
    assert "not verified" in caplog.text


@pytest.mark.slow
async def test_saved_skip_verify_and_metrics_port(user: User) -> None:
    user.saved_clusters.save(replace(PROD, insecure_skip_tls_verify=True, metrics_port=9090))
    config = await user.find("Production")
    assert config.skips_verify is True
    assert config.metrics_port == 9090
    assert (await user.find("Production", metrics_port=2381)).metrics_port == 2381


def copy_of_0_10(listed_name: str) -> SavedCluster:
    """Return the entry that 0.10.0 saved for a name in a recorder's list."""
    address = f"https://lab.example.com:443{cluster_path(listed_name)}"
    return SavedCluster(id="copy-3fa9c1", name=listed_name.strip(), addresses=(address,))


@pytest.mark.parametrize(
    ("listed_name", "typed"),
    [
        ("gw.example.com:8443", "gw.example.com:8443"),
        (" GW.example.com:8443", "gw.example.com:8443"),
        ("https://gw:8443/helios", "https://gw:8443/helios"),
        ("a:8080,b:8080", "a:8080,b:8080"),
        ("localhost", "localhost"),
        ("etcd", "etcd"),
        ("prod", "prod"),
        ("PROD", "prod"),
        ("production", "production"),
    ],
)
async def test_recorders_name_displaces_nothing(tmp_path: Path, listed_name: str, typed: str) -> None:
    user = User(tmp_path)
    copy = copy_of_0_10(listed_name)
    user.saved_clusters.save(copy)
    with user.saved_clusters.path.open("a", encoding="utf-8") as file:
        file.write('[profiles.prod]\nname = "Production"\naddresses = ["raft:8443"]\n')

    with pytest.raises(InvalidSourceError, match="Ambiguous name") as refusal:
        await user.find(typed, username="ops")

    assert copy.addresses[0] in str(refusal.value)
    assert not user.questions
    assert (await user.find(copy.id)).saved_id == copy.id


@pytest.mark.parametrize("saved", [copy_of_0_10("orders"), replace(PROD, name="gw.example.com:8443")])
async def test_unambiguous_and_user_chosen_names_work(tmp_path: Path, saved: SavedCluster) -> None:
    user = User(tmp_path)
    user.saved_clusters.save(saved)

    assert (await user.find(saved.name)).saved_id == saved.id


@pytest.mark.parametrize(("recorder", "name"), [("Lab", "Lab/orders"), ("gw.example.com", "gw-example-com/orders")])
def test_copy_name_is_no_path_on_a_host(recorder: str, name: str) -> None:
    assert copy_name(replace(PROD, name=recorder), "orders") == name
