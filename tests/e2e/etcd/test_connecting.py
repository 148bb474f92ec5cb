"""The app connects to real etcd whenever etcdctl does, and otherwise reports the cause."""

import asyncio
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

from helios_desktop.core.config.cluster_config import ClusterConfig
from helios_desktop.core.config.resolve import SourceOptions, resolve_cluster
from helios_desktop.core.config.saved_clusters import SavedClusters
from helios_desktop.core.config.secrets import Secrets
from helios_desktop.core.connection_check.server import check
from helios_desktop.core.model.observation import Cause, Kind, Observation, Phase, connection_change
from helios_desktop.core.sources.check_results import CheckResult, CheckStep, Outcome
from helios_desktop.core.sources.net.failures import explain
from helios_desktop.core.sources.source import SessionOptions
from helios_desktop.etcd.addresses import etcd_endpoints
from helios_desktop.etcd.live import MEMBERS as SOURCE
from helios_system.tasks import in_background
from tests.support.etcd.cluster import ETCD, free_port
from tests.support.trust import pem_file
from tests.support.waiting import until

pytestmark = pytest.mark.real_server

ETCDCTL = shutil.which("etcdctl", path=Path(ETCD).parent)
PAST = {"not_before": datetime(2020, 1, 1, tzinfo=UTC), "not_after": datetime(2021, 2, 3, 4, 5, tzinfo=UTC)}
FUTURE = {"not_before": datetime(2090, 2, 3, 4, 5, tzinfo=UTC), "not_after": datetime(2091, 1, 1, tzinfo=UTC)}
ROOT = trustme.CA()
ISSUER = ROOT.create_child_ca()
CLIENT = ISSUER.issue_cert("client")


def without_key_usage(authority: trustme.CA) -> trustme.Blob:
    """Return the root certificate without the key usage extension, as `openssl req -x509` creates it."""
    old = x509.load_pem_x509_certificate(authority.cert_pem.bytes())
    key = serialization.load_pem_private_key(authority.private_key_pem.bytes(), None)
    extensions = [extension for extension in old.extensions if not isinstance(extension.value, x509.KeyUsage)]
    times = (old.not_valid_before_utc.replace(tzinfo=None), old.not_valid_after_utc.replace(tzinfo=None))
    builder = x509.CertificateBuilder(old.issuer, old.subject, old.public_key(), 1, *times, extensions)
    return trustme.Blob(builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM))


def client_file(certificate: trustme.LeafCert) -> Path:
    return Path(pem_file(certificate.private_key_and_cert_chain_pem))


@dataclass(frozen=True)
class Server:
    """An etcd member that listens on TLS and plaintext ports and sockets, and on a metrics port."""

    folder: Path
    port: int
    plain_port: int
    metrics_port: int
    certificate: Path

    def options(self, endpoint: str = "https://127.0.0.1:{0.port}", **changes: object) -> SourceOptions:
        """Return working connection options, with `changes` applied."""
        name = etcd_endpoints(endpoint.format(self))
        options = SourceOptions(name=name, ca_file=Path(pem_file(ROOT.cert_pem)), cert_file=client_file(CLIENT))
        return replace(options, **changes)

    def present(self, certificate: trustme.LeafCert) -> None:
        """Replace the server's certificate, which etcd reads for each connection."""
        certificate.private_key_and_cert_chain_pem.write_to_path(self.certificate)


def confirm_with_etcdctl(options: SourceOptions) -> None:
    """Fail if etcdctl is installed beside etcd, and does not connect with these options."""
    if not ETCDCTL:
        return
    endpoint = options.name.replace("etcds:", "https:").replace("etcd+", "").replace("etcd://", "")
    command = [ETCDCTL, f"--endpoints={endpoint}", "endpoint", "status"]
    command += [f"--cacert={options.ca_file}"] if options.ca_file else []
    command += [f"--cert={options.cert_file}", f"--key={options.cert_file}"] if options.cert_file else []
    command += ["--insecure-skip-tls-verify"] if options.insecure_skip_tls_verify else []
    subprocess.run([*command, "--command-timeout=30s"], check=True)


@pytest.fixture(scope="module")
def running(etcd_version: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Server]:
    folder = tmp_path_factory.mktemp("etcd")
    server = Server(folder, free_port(), free_port(), free_port(), folder / "server.pem")
    server.present(ISSUER.issue_cert("127.0.0.1", "localhost"))
    urls = f"https://127.0.0.1:{server.port},http://127.0.0.1:{server.plain_port},unix://plain:0,unixs://localhost:0"
    command = [ETCD, f"--listen-client-urls={urls}", f"--advertise-client-urls=https://127.0.0.1:{server.port}"]
    command += [
        f"--listen-peer-urls=http://127.0.0.1:{free_port()}",
        "--election-timeout=100",
        "--heartbeat-interval=10",
    ]
    command += [f"--listen-metrics-urls=http://127.0.0.1:{server.metrics_port}", "--client-cert-auth"]
    command += [f"--cert-file={server.certificate}", f"--key-file={server.certificate}"]
    command += [f"--trusted-ca-file={pem_file(ROOT.cert_pem)}", "--unsafe-no-fsync"]
    with (folder / "log").open("w") as log, subprocess.Popen(command, cwd=folder, stderr=log) as process:
        try:
            asyncio.run(until(lambda: (folder / "log").read_text().count("serving client traffic") >= 4))
            yield server
        finally:
            process.kill()


@pytest.fixture
def server(running: Server, monkeypatch: pytest.MonkeyPatch) -> Server:
    """The running server, with a certificate for its address."""
    monkeypatch.chdir(running.folder)
    running.present(ISSUER.issue_cert("127.0.0.1", "localhost"))
    return running


async def resolved(options: SourceOptions) -> ClusterConfig:
    return await resolve_cluster(
        options, saved_clusters=SavedClusters(), secrets=Secrets(), environment={}, prompt=None
    )


async def checked(options: SourceOptions) -> dict[CheckStep, CheckResult]:
    config = await resolved(options)
    return {result.step: result async for result in check(config, config.address, now_ns=time.time_ns)}


async def watch(options: SourceOptions, changes: asyncio.Queue[tuple[Phase, Cause, str]]) -> None:
    """Run a session, and put each connection and failure into the queue, with its message."""

    def on_observation(observation: Observation) -> None:
        change = connection_change(observation) if observation.kind is Kind.CONNECTION else None
        if change is not None and change.phase is not Phase.CONNECTING:
            message = explain(change.cause, change.detail, "member", change.diagnosis)
            changes.put_nowait((change.phase, change.cause, str(message)))

    config = await resolved(options)
    await SOURCE.open_session(config.endpoint(config.address), SessionOptions("n1", on_observation, time.time_ns)).run()


async def first_change(options: SourceOptions) -> tuple[Phase, Cause, str]:
    changes: asyncio.Queue[tuple[Phase, Cause, str]] = asyncio.Queue()
    async with in_background(watch(options, changes), "session"):
        return await changes.get()


@pytest.mark.parametrize(
    "endpoint",
    [
        "https://127.0.0.1:{0.port}",
        "localhost:{0.port}",
        "http://127.0.0.1:{0.plain_port}",
        "unixs://localhost:0",
        "unixs:localhost:0",
        "unix://localhost:0",
    ],
)
async def test_endpoint_of_etcdctl_works(server: Server, endpoint: str) -> None:
    confirm_with_etcdctl(server.options(endpoint))
    assert (await first_change(server.options(endpoint)))[0] is Phase.LIVE


@pytest.mark.parametrize("endpoint", ["unix://plain:0", "unix:./plain:0", "unix:///proc/self/cwd/plain:0"])
async def test_unix_socket_works_without_tls(server: Server, endpoint: str) -> None:
    options = server.options(endpoint, ca_file=None, cert_file=None)
    confirm_with_etcdctl(options)
    assert (await first_change(options))[0] is Phase.LIVE


@pytest.mark.parametrize("trusted", [without_key_usage(ROOT), ISSUER.cert_pem], ids=["no key usage", "intermediate"])
async def test_ca_that_etcdctl_accepts_is_trusted(server: Server, trusted: trustme.Blob) -> None:
    options = server.options(ca_file=Path(pem_file(trusted)))
    confirm_with_etcdctl(options)
    assert (await first_change(options))[0] is Phase.LIVE


async def test_check_lists_steps_and_warns_if_unverified(server: Server) -> None:
    server.present(trustme.CA().issue_cert("other.example", **PAST))
    options = server.options(ca_file=None, insecure_skip_tls_verify=True, metrics_port=server.metrics_port)
    confirm_with_etcdctl(options)
    results = await checked(options)
    assert list(results) == ["address", "tls", "client_certificate", "member_status", "members", "metrics"]
    assert results[CheckStep.TLS].outcome is Outcome.NOTE
    assert "not verified" in results[CheckStep.TLS].text
    assert results[CheckStep.MEMBERS].text == "The cluster has 1 member: default."
    assert results[CheckStep.METRICS].outcome is Outcome.OK


async def assert_failure(options: SourceOptions, step: CheckStep, pattern: str) -> None:
    """Assert that a session and the connection check both report `pattern`, and that the session keeps retrying."""
    phase, cause, message = await first_change(options)
    assert phase == Phase.BACKOFF
    assert cause == Cause.TLS
    results = await checked(options)
    assert [result.step for result in results.values() if result.outcome is Outcome.FAILED] == [step]
    for text in (message, f"{results[step].text} {results[step].advice}"):
        assert re.search(pattern, text), text
        assert not re.search("Helios|gateway|WebSocket", text)


@pytest.mark.parametrize(
    ("certificate", "pattern"),
    [
        (None, "requires a client certificate.*--cert"),
        (ISSUER.issue_cert("c", **PAST), "your client certificate expired on 2021-02-03 04:05.*UTC: .*file.pem.*Renew"),
        (ISSUER.issue_cert("c", **FUTURE), "your client certificate is not valid before 2090-02-03.*clock"),
        (
            trustme.CA(organization_name="Other").issue_cert("c"),
            "rejected your client certificate, issued by Other.*CA",
        ),
    ],
    ids=["none", "expired", "not yet valid", "foreign"],
)
async def test_rejected_client_certificate_is_reported(
    server: Server, certificate: trustme.LeafCert | None, pattern: str
) -> None:
    options = server.options(cert_file=certificate and client_file(certificate))
    await assert_failure(options, CheckStep.CLIENT_CERTIFICATE, pattern)


@pytest.mark.parametrize(
    ("certificate", "pattern"),
    [
        (trustme.CA(organization_name="Other").issue_cert("127.0.0.1"), "its issuer, Other, is not in .*--cacert"),
        (ISSUER.issue_cert("a.example", "::1"), "not valid for 127.0.0.1, but for a.example, ::1.*--tls-server-name"),
        (
            ISSUER.issue_cert("127.0.0.1", **PAST),
            "server's certificate has expired.*2021-02-03.*Renew the member's certificate",
        ),
    ],
    ids=["foreign", "wrong name", "expired"],
)
async def test_untrusted_server_certificate_is_reported(
    server: Server, certificate: trustme.LeafCert, pattern: str
) -> None:
    server.present(certificate)
    await assert_failure(server.options(), CheckStep.TLS, pattern)


async def test_transport_mismatch_is_reported(server: Server) -> None:
    await assert_failure(server.options("127.0.0.1:{0.plain_port}"), CheckStep.TLS, "does not use TLS.*etcd://")
    plaintext_options = server.options("127.0.0.1:{0.port}", ca_file=None, cert_file=None)
    await assert_failure(plaintext_options, CheckStep.MEMBER_STATUS, "requires TLS.*--cacert")


async def test_renewed_client_certificate_is_used_without_a_restart(server: Server) -> None:
    path = client_file(ISSUER.issue_cert("client", **PAST))
    changes: asyncio.Queue[tuple[Phase, Cause, str]] = asyncio.Queue()
    async with in_background(watch(server.options(cert_file=path), changes), "session"):
        assert (await changes.get())[1] is Cause.TLS
        CLIENT.private_key_and_cert_chain_pem.write_to_path(path)
        assert (await changes.get())[0] is Phase.LIVE
