"""Recreate each distribution's files and ports with real etcd, and check that all members are discovered.

Each layout has its own network, mount and PID namespaces and root directory, so it can use the real paths and ports.
Member N is on host 10.0.0.N. The application runs on the first host and cannot reach the other members' loopback
interfaces.

The layout table is written independently of the application's table.
"""

import asyncio
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import trustme
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.x509.oid import ExtendedKeyUsageOID

from helios_desktop.api import Cluster, Health, connect
from tests.support.etcd.cluster import ETCD
from tests.support.programs import find_server
from tests.support.waiting import until

ETCDCTL: Final = find_server("etcd", "etcdctl")
UNSHARE: Final = ("unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
TIME_LIMIT_S: Final = 90
_ALL: Final = ("n1", "n2", "n3")
_PASSWORD: Final = "correct-horse"
_OWN_AND_LOOPBACK: Final = "https://{loopback}:2379,https://{ip}:2379"


@dataclass(frozen=True)
class Layout:
    """An etcd deployment layout. In URLs and options, `{ip}` and `{loopback}` refer to the member's host.

    Attributes:
        files: The CA, client certificate and client key. Empty without TLS.
        leftovers: Equivalent files for another CA, left by an earlier installation.
        user: Authentication method: "password", "certificate" (by common name), or "" if disabled.
        measured: The members whose metrics are reachable.
        is_alone: Whether the other members are completely unreachable.
        is_quick: Whether the layout runs in `make check`.
    """

    name: str
    files: Sequence[str] = ()
    listens: str = _OWN_AND_LOOPBACK
    advertises: str = "https://{ip}:2379"
    options: Sequence[str] = ()
    leftovers: Sequence[str] = ()
    size: int = 3
    user: str = ""
    has_client_usage: bool = True
    measured: Sequence[str] = _ALL
    is_alone: bool = False
    is_quick: bool = False


def _in(folder: str, *names: str) -> tuple[str, ...]:
    return tuple(f"{folder}/{name}" for name in names)


_KUBEADM: Final = Layout(
    "kubeadm",
    _in("/etc/kubernetes/pki/etcd", "ca.crt", "healthcheck-client.crt", "healthcheck-client.key"),
    options=["--listen-metrics-urls=http://{loopback}:2381"],
)
_SINGLE: Final = replace(_KUBEADM, size=1, measured=["n1"], is_quick=True)
_K3S: Final = Layout(
    "k3s",
    _in("/var/lib/rancher/k3s/server/tls/etcd", "server-ca.crt", "client.crt", "client.key"),
    options=["--listen-client-http-urls=https://{loopback}:2382", "--listen-metrics-urls=http://{loopback}:2381"],
    measured=["n1"],
)
_BITNAMI: Final = Layout(
    "Bitnami",
    listens="http://{loopback}:2379,http://{ip}:2379",
    advertises="http://{ip}:2379",
    options=["--auth-token=jwt,priv-key=/pki/jwt.key,sign-method=ES256,ttl=10m"],
    user="password",
)
LAYOUTS: Final = (
    _KUBEADM,
    replace(_K3S, is_quick=True),
    replace(_K3S, name="RKE2", files=[path.replace("k3s", "rke2") for path in _K3S.files]),
    Layout(
        "k0s",
        _in("/var/lib/k0s/pki", "etcd/ca.crt", "apiserver-etcd-client.crt", "apiserver-etcd-client.key"),
        listens="https://{loopback}:2379",
        advertises="https://127.0.0.1:2379",
        is_alone=True,
        measured=["n1"],
    ),
    Layout(
        "OpenShift",
        _in(
            "/etc/kubernetes/static-pod-resources/etcd-certs",
            "configmaps/etcd-all-bundles/server-ca-bundle.crt",
            "secrets/etcd-all-certs/etcd-peer-master-0.crt",
            "secrets/etcd-all-certs/etcd-peer-master-0.key",
        ),
        options=[
            "--listen-client-http-urls=https://{loopback}:2381,https://{ip}:2381",
            "--listen-metrics-urls=https://{ip}:9978",
        ],
    ),
    Layout("kubespray", _in("/etc/ssl/etcd/ssl", "ca.pem", "admin-node1.pem", "admin-node1-key.pem")),
    Layout(
        "kOps",
        _in("/srv/kubernetes/kube-apiserver", "etcd-ca.crt", "etcd-client.crt", "etcd-client.key"),
        listens="https://{loopback}:4001,https://{ip}:4001",
        advertises="https://{ip}:4001",
    ),
    Layout(
        "MicroK8s",
        _in("/var/snap/microk8s/current/certs", "ca.crt", "server.crt", "server.key"),
        listens="https://{loopback}:12379,https://{ip}:12379",
        advertises="https://{ip}:12379",
    ),
    Layout(
        "Talos",
        _in("/system/secrets/etcd", "ca.crt", "admin.crt", "admin.key"),
        options=["--listen-client-http-urls=https://{loopback}:2383,https://{ip}:2383"],
    ),
    Layout("Debian", listens="http://localhost:2379", advertises="http://localhost:2379", size=1, measured=["n1"]),
    _BITNAMI,
    Layout(
        "Bitnami with TLS",
        _in("/opt/bitnami/etcd/certs/client", "ca.crt", "cert.pem", "key.pem"),
        options=[*_BITNAMI.options, "--listen-metrics-urls=http://{ip}:9090"],
        user="password",
    ),
    replace(
        _SINGLE,
        name="kubeadm with IPv6",
        listens="https://[::1]:2379",
        advertises="https://[::1]:2379",
        options=["--listen-metrics-urls=http://[::1]:2381"],
        is_quick=False,
    ),
    replace(_KUBEADM, name="only the address of the machine", listens="https://{ip}:2379"),
    replace(_K3S, name="k3s after kubeadm", leftovers=_KUBEADM.files, size=1, is_quick=True),
    replace(_BITNAMI, name="no TLS after kubeadm", leftovers=_KUBEADM.files, size=1, measured=["n1"], user=""),
    replace(_SINGLE, name="server certificate without client usage", has_client_usage=False),
    replace(_SINGLE, name="user from the common name", user="certificate"),
    replace(
        _KUBEADM, name="loopback is a client URL", advertises="https://127.0.0.1:2379,https://{ip}:2379", is_quick=True
    ),
)


def run(layout: Layout) -> subprocess.CompletedProcess[str]:
    """Build and check a layout in a namespaced subprocess.

    The subprocess prints the application's output, and exits with 0 if that output is correct.
    """
    with tempfile.TemporaryDirectory() as root:
        command = [*UNSHARE, sys.executable, "-m", "tests.e2e.etcd.layouts", layout.name, root]
        return subprocess.run(command, capture_output=True, text=True, cwd=Path(__file__).parents[3], check=False)


def _enter_root(root: Path) -> None:
    """Chroot into a tmpfs that symlinks to the host's files, except for the paths used by any layout."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "layout", root], check=True)
    (root / ".host").mkdir()
    subprocess.run(["mount", "--rbind", "/", root / ".host"], check=True)
    folder = Path.cwd()
    os.chroot(root)
    empty = {Path(path).parent for layout in LAYOUTS for path in layout.files} | {Path("/pki"), Path("/run/layout")}
    for path in empty:
        path.mkdir(parents=True, exist_ok=True)
    for parent in {parent for path in empty for parent in path.parents} - empty:
        original = Path(f"/.host{parent}")
        if os.access(original, os.R_OK):
            for entry in original.iterdir():
                if not os.path.lexists(parent / entry.name):
                    (parent / entry.name).symlink_to(entry)
    os.chdir(folder)
    for name in [name for name in os.environ if name.startswith(("ETCD", "XDG_")) or name.lower().endswith("_proxy")]:
        del os.environ[name]
    os.environ["HOME"] = "/run/layout"


def _write_client_files(authority: trustme.CA, paths: Sequence[str]) -> None:
    client = authority.issue_cert("client.invalid", common_name="client")
    for blob, path in zip((authority.cert_pem, client.cert_chain_pems[0], client.private_key_pem), paths, strict=False):
        blob.write_to_path(path)


def _write_certificates(layout: Layout) -> None:
    authority = trustme.CA()
    _write_client_files(authority, layout.files)
    _write_client_files(trustme.CA(), layout.leftovers)  # they are the later ones
    server = authority.issue_cert("127.0.0.1", "::1", "10.0.0.1", "10.0.0.2", "10.0.0.3", "127.0.9.2", "127.0.9.3")
    certificate = x509.load_pem_x509_certificate(server.cert_chain_pems[0].bytes())
    if not layout.has_client_usage:
        certificate = _for_servers_only(certificate, authority)
    Path("/pki/server.crt").write_bytes(certificate.public_bytes(serialization.Encoding.PEM))
    server.private_key_pem.write_to_path("/pki/server.key")
    authority.private_key_pem.write_to_path("/pki/jwt.key")


def _for_servers_only(model: x509.Certificate, authority: trustme.CA) -> x509.Certificate:
    extensions = [extension for extension in model.extensions if not isinstance(extension.value, x509.ExtendedKeyUsage)]
    times = model.not_valid_before_utc.replace(tzinfo=None), model.not_valid_after_utc.replace(tzinfo=None)
    builder = x509.CertificateBuilder(model.issuer, model.subject, model.public_key(), 1, *times, extensions)
    builder = builder.add_extension(x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH]), critical=False)
    return builder.sign(authority._private_key, hashes.SHA256())


def _addresses(number: int) -> dict[str, str]:
    return {"ip": f"10.0.0.{number}", "loopback": "127.0.0.1" if number == 1 else f"127.0.9.{number}"}


def _start(layout: Layout, number: int) -> subprocess.Popen[bytes]:
    subprocess.run(["ip", "address", "add", f"10.0.0.{number}/32", "dev", "lo"], check=True)
    peers = ",".join(f"n{number}=http://10.0.0.{number}:2380" for number in range(1, layout.size + 1))
    options = [
        *(f"--name=n{number}", f"--data-dir=/run/layout/n{number}", f"--log-outputs=/run/layout/n{number}.log"),
        *("--listen-peer-urls=http://{ip}:2380", "--initial-advertise-peer-urls=http://{ip}:2380"),
        *(f"--listen-client-urls={layout.listens}", f"--advertise-client-urls={layout.advertises}"),
        *(f"--initial-cluster={peers}", "--bcrypt-cost=4", *layout.options),
    ]
    if layout.files:
        options += ["--cert-file=/pki/server.crt", "--key-file=/pki/server.key", "--client-cert-auth"]
        options.append(f"--trusted-ca-file={layout.files[0]}")
    return subprocess.Popen([ETCD, *(option.format_map(_addresses(number)) for option in options)])


def _etcdctl(layout: Layout, arguments: str) -> bool:
    """Run etcdctl on the first host and return whether it succeeded."""
    endpoint = layout.listens.partition(",")[0].format_map(_addresses(1))
    tls = [f"--{option}={path}" for option, path in zip(("cacert", "cert", "key"), layout.files, strict=False)]
    command = [ETCDCTL, f"--endpoints={endpoint}", *tls, *arguments.split()]
    return not subprocess.run(command, capture_output=True, check=False).returncode


def _enable_users(layout: Layout) -> None:
    commands = [f"user add root:{_PASSWORD}", "user grant-role root root"]
    if layout.user == "certificate":
        commands += ["user add client --no-password", "user grant-role client root"]
    for command in (*commands, "auth enable"):
        assert _etcdctl(layout, command), command
    if layout.user == "password":
        os.environ["ETCDCTL_USER"] = f"root:{_PASSWORD}"


def _measured(cluster: Cluster) -> list[str]:
    observers = cluster._monitor.state.observers.values()
    return sorted({observer.node or "" for observer in observers if observer.report.measurements})


def _is_shown(layout: Layout, cluster: Cluster) -> bool:
    health = cluster.health
    # A follower knows nothing about another follower.
    is_right = "n2 and n3" in health.blind_spot if layout.is_alone else health.level is Health.HEALTHY
    return is_right and _measured(cluster) == [*layout.measured]


async def _check(layout: Layout) -> None:
    # Without TLS, the password is sent to the other machines only if that is allowed.
    async with connect("etcd", allows_plain_text=layout.user == "password") as cluster:
        try:
            async with asyncio.timeout(TIME_LIMIT_S):
                await until(lambda: _is_shown(layout, cluster))
            assert sorted(cluster.health.members) == [*_ALL[: layout.size]]
        finally:
            health = cluster.health
            print(f"{health.headline}: {', '.join(health.members)}; metrics from {', '.join(_measured(cluster))}")


def _build_and_check(layout: Layout, root: Path) -> None:
    _enter_root(root)
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    _write_certificates(layout)
    members = [_start(layout, number) for number in range(1, layout.size + 1)]
    try:
        deadline_s = time.monotonic() + TIME_LIMIT_S
        while not _etcdctl(layout, "get none"):
            assert time.monotonic() < deadline_s, Path("/run/layout/n1.log").read_text()[-2000:]
        if layout.user:
            _enable_users(layout)
        assert _etcdctl(layout, "endpoint status")
        asyncio.run(_check(layout))
    finally:
        for member in members:
            member.kill()
            member.wait()


if __name__ == "__main__":
    _build_and_check(next(layout for layout in LAYOUTS if layout.name == sys.argv[1]), Path(sys.argv[2]))
